// Which databases a command needs, and which of them a user may see (access/databases.h).
#pragma once

#include <cstddef>
#include <optional>
#include <span>

#include "access/rules.h"
#include "commands/command_table.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::node {

// The keyspace that a connection has selected. It may have been dropped.
struct Selection {
  const KeyspaceTable& keyspaces;
  KeyspaceId id;

  access::Database database() const;
};

inline access::Database database_of(const Keyspace& keyspace) {
  return {keyspace.id.value(), keyspace.name};
}

inline constexpr ByteView kAllDatabases = "*";

// The database that the request needs and `allowed` lacks, or kAllDatabases. The result borrows
// from the arguments. `place` is the command's position in catalog().
std::optional<ByteView> missing_database(const access::DatabaseSet& allowed, std::size_t place,
                                         std::span<const ByteView> args, const Selection& selected);
// The selector's commands that it allows in this database, without those that name a keyspace.
access::Commands commands_in(const access::Selector& selector, const access::Database& database);

// Whether the user may see a request that another connection sent in `selected`. `viewer` is the
// command that would show it, such as MONITOR. Requests that use no keys, such as SUBSCRIBE, can
// still name those of any database, so they need all databases.
bool may_see_request(const access::User& user, std::span<const ByteView> viewer,
                     const CommandSpec& request, const Selection& selected);

// The keyspace that a channel reports on, if it is one of the keyspace notifications.
std::optional<KeyspaceId> notified_keyspace(ByteView channel);
// `subscription` is the command with the one channel or pattern that has matched.
bool may_receive_notification(const access::User& user, std::span<const ByteView> subscription,
                              ByteView channel, const Selection& source);

}  // namespace kvorum::node
