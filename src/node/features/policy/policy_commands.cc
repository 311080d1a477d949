#include "node/features/policy/policy_commands.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "access/rules.h"
#include "commands/commands.h"
#include "commands/database_rights.h"
#include "commands/subcommands.h"

namespace kvorum::node {
namespace {

constexpr SubcommandForm kPolicyForms[] = {{"SET", 5, 5}, {"DEL", 4, 4}, {"LIST", 2, 3}};

// A prefix is a part of key names, so it is as private as a key of that name.
bool may_see_prefix(const access::User& user, const Keyspace& keyspace, ByteView prefix) {
  return std::ranges::any_of(user.selectors, [&](const access::Selector& selector) {
    return selector.databases.contains(database_of(keyspace)) &&
           selector.may_use(prefix, access::kReads);
  });
}

}  // namespace

PolicyCommands::PolicyCommands(Handlers& handlers, ClusterModule& cluster, const UserStore& users)
    : cluster_(cluster), users_(users) {
  handlers.on_request(Handler::kKvPolicy, std::bind_front(&PolicyCommands::make_request, this));
  handlers.on_reply(Handler::kKvPolicy, std::bind_front(&PolicyCommands::list, this));
  cluster.keyspaces.on_alter(
      std::bind_front(&PolicyCommands::make_change, this, PolicyChange::Action::kAlter));
}

void PolicyCommands::wake_waiting() const {
  const auto waits = [](const Session& session) {
    return !session.queue.empty() && session.queue.front().as<MetadataChange>() != nullptr;
  };
  for (const auto* session : cluster_.changes.sessions.select(waits)) {
    cluster_.changes.runtime.wake(session->id);
  }
}

Result<RequestPtr> PolicyCommands::make_request(Args args) const {
  return check_subcommand(args, kPolicyForms).transform([&](ByteView name) -> RequestPtr {
    using Action = PolicyChange::Action;
    return name == "LIST" ? nullptr
                          : make_change(name == "SET" ? Action::kSet : Action::kDelete, args);
  });
}

RequestPtr PolicyCommands::make_change(PolicyChange::Action action, Args args) const {
  return std::make_unique<PolicyChange>(cluster_.changes, cluster_.keyspaces, cluster_.version,
                                        users_, action, args.subspan(2));
}

void PolicyCommands::list(const Session& session, Args args, ReplyWriter& reply) const {
  const auto& table = cluster_.metadata.keyspaces();
  const auto* only = args.size() > 2 ? table.find(args[2]) : nullptr;
  if (args.size() > 2 && only == nullptr) {
    return reply.error({ErrorCode::kNoKeyspace, {}});
  }
  const auto* user = session.login.user;  // null if it was deleted while the command waited
  std::vector<std::pair<const Keyspace*, const PrefixPolicy*>> visible;
  for (const auto& keyspace : table.keyspaces) {
    for (const auto& policy : keyspace.prefixes.all()) {
      if ((only == nullptr || only == &keyspace) && user != nullptr &&
          may_see_prefix(*user, keyspace, policy.prefix)) {
        visible.emplace_back(&keyspace, &policy);
      }
    }
  }
  reply.array(visible.size());
  for (const auto& [keyspace, policy] : visible) {
    reply.array(3);
    reply.bulk(keyspace->name);
    reply.bulk(policy->prefix);
    reply.bulk(to_string(policy->level));
  }
}

}  // namespace kvorum::node
