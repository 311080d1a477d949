// What users may do, and the grammar of rules that says so: that of Redis' ACL SETUSER.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "access/catalog.h"
#include "access/databases.h"
#include "base/error.h"
#include "kv/base/glob.h"
#include "model/levels/level.h"

namespace kvorum::access {

// What a command does with a key: neither if it only looks whether the key is there.
inline constexpr std::uint8_t kReads = 1;
inline constexpr std::uint8_t kWrites = 2;

struct KeyPattern {
  Bytes text;
  std::uint8_t rights = kReads | kWrites;
  kv::Glob glob;
};

// Commands and keys that go together: a command is allowed if one selector allows it and its keys.
struct Selector {
  Commands commands;
  std::vector<Bytes> command_rules = {"-@all"};  // what made `commands`, without what is undone
  // From rules like +select|0: a command's place in the catalog, and an allowed first argument.
  std::set<std::pair<std::size_t, Bytes>> first_arguments;
  std::vector<KeyPattern> keys;
  std::vector<Bytes> channels;  // patterns
  DatabaseSet databases;

  // `args` begins with the command's name.
  bool may_run(std::size_t place, std::span<const ByteView> args) const;
  bool may_use(ByteView key, std::uint8_t rights) const;
  bool may_use_all(std::uint8_t rights) const;  // every key there is
  // A pattern, as in PSUBSCRIBE, must equal one of the rules.
  bool may_use_channel(ByteView name, bool is_pattern) const;
  bool may_use_all_channels() const { return channels.size() == 1 && channels.front() == "*"; }
};

// What a user's connections may take of each node; 0: no bound.
struct Quota {
  std::uint64_t connections = 0;
  std::uint64_t commands = 0;  // in a second
  std::uint64_t unread = 0;    // bytes of replies that they leave unread
};

struct User {
  Bytes name;
  Quota quota;
  std::optional<Level> level;  // for requests that get none from a connection or a prefix
  bool on = false;
  bool without_password = false;                               // any password is right
  std::vector<Bytes> passwords;                                // as hash_password() gives them
  std::vector<Selector> selectors = std::vector<Selector>(1);  // the first is the user's own

  // Every command on every key of every database.
  bool may_do_all() const;
  // Whether some selector lacks a database.
  bool has_database_rules() const;
};

Result<void> check_user_name(ByteView name);

// All rules, or none: the user is changed only if all make sense. An error shows no password.
Result<void> apply(const Catalog& catalog, std::span<const ByteView> rules, User& user);

// The rules that make such a user, as ACL LIST tells them; apply_known() takes them, and lets rules
// about commands that this program does not know stand, without effect.
std::string to_text(const User& user);
void apply_known(const Catalog& catalog, ByteView text, User& user);

// "max-connections=10 max-commands=100", as a user's rules have them.
Result<Quota> parse_quota(ByteView rules);
std::string quota_text(const Quota& quota);  // each one behind a blank
std::string commands_text(const Selector& selector);
std::string keys_text(const Selector& selector);
std::string channels_text(const Selector& selector);

}  // namespace kvorum::access
