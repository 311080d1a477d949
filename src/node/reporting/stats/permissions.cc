#include "node/reporting/stats/permissions.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "commands/commands.h"
#include "commands/database_rights.h"

namespace kvorum::node {
namespace {

using ActionCommand = std::vector<ByteView>;

struct ConsoleAction {
  ByteView name;
  std::vector<ActionCommand> commands;  // examples of what the HTTP API runs for it
};

std::vector<ConsoleAction> console_actions(ByteView keyspace) {
  return {
      {"status", {{"INFO"}, {"KV.STATUS"}}},
      {"read", {{"KV.GET", "k"}}},
      {"write", {{"SET", "k", "v"}}},
      {"delete", {{"DEL", "k"}}},
      {"inspect", {{"KV.SEARCH", "k", "VECTORS"}}},
      {"browse", {{"SCAN", "0"}, {"KV.READABLE", "k"}}},
      {"advice", {{"KV.ADVISE"}}},
      {"keyspaces", {{"KV.KEYSPACE", "LIST"}, {"KV.KEYSPACE", "DESCRIBE", keyspace}}},
      {"alter-keyspace", {{"KV.KEYSPACE", "ALTER", keyspace, "level=default"}}},
      {"prefixes", {{"KV.POLICY", "LIST"}}},
      {"set-prefix", {{"KV.POLICY", "SET", keyspace, "k", "all"}}},
      {"delete-prefix", {{"KV.POLICY", "DEL", keyspace, "k"}}},
      {"users", {{"ACL", "LIST"}}},
      {"alter-user", {{"ACL", "GETUSER", "u"}, {"ACL", "SETUSER", "u", "level=default"}}},
      {"faults", {{"KV.FAULT", "status"}}},
  };
}

class PermissionCheck {
 public:
  PermissionCheck(const access::User& user, const Authorizer& authorizer)
      : user_(user), authorizer_(authorizer) {}

  bool may_run(const ActionCommand& command, KeyspaceId selected = {}) const {
    const auto parsed = parse(command, {});
    const auto reason = parsed ? authorizer_.denial_for(user_, selected, *parsed, command).reason
                               : Denial::Reason::kCommand;
    return reason == Denial::Reason::kNone || reason == Denial::Reason::kKey;
  }

  // A connection begins in `main`, and has to select any other keyspace.
  bool may_use(const Keyspace& keyspace) const {
    const auto contains = [&keyspace](const access::Selector& selector) {
      return selector.databases.contains(database_of(keyspace));
    };
    return keyspace.id == KeyspaceId() ? std::ranges::any_of(user_.selectors, contains)
                                       : may_run({"SELECT", keyspace.name});
  }

  // Sets the entry of each action that the user may take in this keyspace.
  void add_actions(KeyspaceId id, ByteView name, std::vector<bool>& allowed) const {
    const auto actions = console_actions(name);
    const auto is_allowed = [&](const ActionCommand& command) { return may_run(command, id); };
    for (std::size_t i = 0; i < actions.size(); ++i) {
      allowed[i] = allowed[i] || std::ranges::all_of(actions[i].commands, is_allowed);
    }
  }

 private:
  const access::User& user_;
  const Authorizer& authorizer_;
};

}  // namespace

status::Info report_permissions(const access::User& user, const AuthModule& auth) {
  const PermissionCheck check(user, auth.authorizer);
  const bool has_users = !user.may_do_all() || auth.users.current().all.size() > 1;
  status::Section section{status::kPermissionsTitle, {{"has_users", has_users}}, {}};
  const auto actions = console_actions({});
  std::vector<bool> allowed(actions.size());
  check.add_actions({}, "main", allowed);
  // A user who may not list the keyspaces learns only the one to begin with.
  const bool may_list = check.may_run({"INFO"}) || check.may_run({"KV.KEYSPACE", "LIST"});
  for (const auto& keyspace : auth.authorizer.selection({}).keyspaces.keyspaces) {
    if (!check.may_use(keyspace)) {
      continue;
    }
    check.add_actions(keyspace.id, keyspace.name, allowed);
    if (may_list || section.records.empty()) {
      section.records.push_back({status::kKeyspaceRecord,
                                 std::to_string(keyspace.id.value()),
                                 {{"name", ByteView(keyspace.name)}}});
    }
  }
  for (std::size_t i = 0; i < actions.size(); ++i) {
    const bool is_allowed = allowed[i];
    section.records.push_back({status::kActionRecord,
                               std::to_string(i),
                               {{"name", actions[i].name}, {"allowed", is_allowed}}});
  }
  return {{std::move(section)}};
}

}  // namespace kvorum::node
