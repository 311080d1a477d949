// What a script may say, and what its caller may do there. A script runs where its entry is
// applied, when a node may know of other users: so the entry carries its caller's rights.
#pragma once

#include <string>
#include <vector>

#include "access/rules.h"
#include "commands/rights.h"
#include "kv/machine/machine.h"

namespace kvorum::node {

// Of a user who may not do everything. Commands are told by numbers that stay as they are, since
// nodes of several versions may apply the same entry. A script stays in one database, so
// the entry has only the commands that the user may run in that one.
Bytes encode_rights(const access::User& user, const access::Database& database = {});
// Of malformed bytes: a user who may do nothing. Old log entries lack the channels or the name.
// Without the name, a script has KeyRules::kOldScript and the error texts of Redis 7.0.
access::User decode_rights(ByteView bytes);

// What a script's user may not do, though the script asked for it.
struct Refused {
  Denial::Reason reason = Denial::Reason::kNone;
  std::string object;  // Denial's, as logs show it
};

// kv::MakeTranslate, but for `refused`: so many of what it refuses at most are added there.
inline constexpr std::size_t kKeptRefused = 128;
kv::Translate script_commands(ByteView rights, std::size_t max_value_bytes,
                              std::vector<Refused>& refused);

}  // namespace kvorum::node
