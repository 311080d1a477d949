// What the rules of users (access/) need to know of the command table, and what they say of a
// request.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "access/rules.h"
#include "commands/command_table.h"
#include "commands/database_rights.h"

namespace kvorum::node {

access::Categories categories_of(const CommandSpec& spec);
// The command table, then the subcommands.
const access::Catalog& catalog();
// The row of each catalog entry.
std::span<const CommandSpec* const> catalog_rows();
// The position of a row of the command table, or of the subcommand that `args` names.
std::size_t catalog_place(const CommandSpec& command, std::span<const ByteView> args);

// What anybody may ask.
inline bool needs_no_login(Handler handler) { return cmd::spec_of(handler).has(cmd::kNoAuth); }

// Commands that reach no data, no users and no other node. A node serves only these until it has
// received the cluster's users.
inline bool is_node_local(Handler handler) { return cmd::spec_of(handler).has(cmd::kNodeLocal); }

// Why a request is refused.
struct Denial {
  enum class Reason : std::uint8_t { kNone, kCommand, kKey, kChannel, kDatabase };
  Reason reason = Reason::kNone;
  ByteView object;                 // the command, key, channel or database; borrowed
  ByteView sort_option = {};       // BY or GET, if its pattern needs access to all keys
  std::size_t allowed_before = 0;  // how many keys or channels were allowed before this one
};

// Scripts from before cluster version 7 keep the stricter rules of their release.
enum class KeyRules : std::uint8_t { kCurrent, kOldScript };

// `args`: of the command alone, without what wraps it. Of a script its declared keys; what it does
// is judged when it runs (script_caller.h).
Denial judge(const access::User& user, const Parsed& parsed, std::span<const ByteView> args,
             KeyRules rules = KeyRules::kCurrent);
// The same for a connection's request. Only this one checks databases.
Denial judge(const access::User& user, const Parsed& parsed, std::span<const ByteView> args,
             const Selection& selected);

// The text of Redis for a denial. Only ACL DRYRUN sets `names_object`, for a key, channel or
// database.
std::string denial_text(const Denial& denial, ByteView user, bool names_object);
// The reply to a denied request. `context` precedes the text of a NOPERM error.
Error denial_error(const Denial& denial, ByteView user, ByteView context = {});

}  // namespace kvorum::node
