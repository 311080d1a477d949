#include "node/replication/scripts/kill.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <vector>

#include "commands/arguments.h"
#include "commands/permitted_databases.h"
#include "kv/base/kept_reply.h"
#include "kv/commands/scripts.h"
#include "model/calls.h"
#include "model/keyspaces/partitions.h"
#include "node/base/session/gather.h"
#include "node/base/session/immediate.h"
#include "node/base/version.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

std::vector<PartitionId> permitted_partitions(const PermittedDatabases& permitted,
                                              const KeyspaceTable& table) {
  std::vector<PartitionId> ids;
  for (const auto& keyspace : table.keyspaces) {
    if (!keyspace.leaderless() && permitted.contains(keyspace)) {
      const auto all = partitions_of(keyspace);
      std::copy(all.begin(), all.end(), std::back_inserter(ids));
    }
  }
  return ids;
}

Partition* find_long_function(const Partitions& partitions) {
  for (const auto& [id, partition] : partitions) {
    const auto& worker = partition->worker();
    if (worker.running_function() != nullptr && worker.killable_script_time()) {
      return &*partition;
    }
  }
  return nullptr;
}

void reply_running_function(const Worker& worker, ReplyWriter& reply) {
  const auto& command = *worker.running_function();
  const auto args = key_args(command);
  reply.map(3);
  reply.bulk("name");
  reply.bulk(args[0]);
  reply.bulk("command");
  reply.array(1 + args.size());
  reply.bulk(cmd::spec_of(command).name);
  for (const auto arg : args) {
    reply.bulk(arg);
  }
  reply.bulk("duration_ms");
  reply.integer(worker.killable_script_time().value_or(Duration()) / 1ms);
}

// Asks the node that runs the function.
class RemoteFunctionStats final : public PeerRequest {
 public:
  RemoteFunctionStats(const ScriptKill::Deps& deps, NodeId node)
      : PeerRequest(deps.queries), deps_(deps), node_(node) {}

  Result<void> start(Session& session, const Command& command) override {
    queries_.ask(session.id,
                 Query{deps_.runtime.self(), node_, 0, KeyspaceId(), {}, encoded(command)});
    return {};
  }

  void reply(Session& session) override {
    const auto asked = queries_.take(session.id);
    auto& reply = deps_.sessions.reply(session);
    if (asked.empty() || !asked.front().answer || asked.front().answer->refused ||
        !kv::replay(asked.front().answer->reply, reply)) {
      reply.error(
          {ErrorCode::kTimeout,
           fmt::format("node {} is running a function, and did not answer", node_.value())});
    }
  }

 private:
  const ScriptKill::Deps& deps_;
  NodeId node_;
};

}  // namespace

void reply_function_stats(const Partitions& partitions, ReplyWriter& reply) {
  auto* const running = find_long_function(partitions);
  reply.map(2);
  reply.bulk("running_script");
  running != nullptr ? reply_running_function(running->worker(), reply) : reply.nil();
  const auto& machine = running != nullptr ? running->machine() : partitions.machine();
  const auto libraries = machine.scripts().resolve_libraries();
  std::size_t functions = 0;
  for (const auto& [name, library] : libraries) {
    functions += library->content.functions.size();
  }
  kv::reply_engines(libraries.size(), functions, reply);
}

RequestPtr report_running_function(const ScriptKill::Deps& deps, KeyspaceId keyspace) {
  if (find_long_function(deps.partitions) != nullptr) {
    return std::make_unique<LocalReply>(deps.sessions, [&deps](ReplyWriter& reply) {
      reply_function_stats(deps.partitions, reply);
    });
  }
  if (const auto node = deps.running.find(keyspace, true, 0)) {
    return std::make_unique<RemoteFunctionStats>(deps, node);
  }
  return nullptr;
}

bool kill_scripts(const Partitions& partitions, std::span<const PartitionId> only) {
  bool killed = false;
  for (const auto& [id, partition] : partitions) {
    if (only.empty() || std::ranges::find(only, id) != only.end()) {
      killed = partition->worker().kill_script() || killed;
    }
  }
  return killed;
}

Result<void> ScriptKill::start(Session& session, const Command& command) {
  const PermittedDatabases permitted(session.login.user,
                                     command.number == 0 ? "SCRIPT" : "FUNCTION", "KILL");
  std::vector<PartitionId> only;
  if (!permitted.has_all()) {
    only = permitted_partitions(permitted, deps_.metadata.keyspaces());
    if (only.empty()) {
      return fail(ErrorCode::kNotBusy);
    }
  }
  killed_ = kill_scripts(deps_.partitions, only);
  const auto request = encoded(command);
  const auto self = deps_.runtime.self();
  for (const auto node : deps_.membership.nodes()) {
    if (node != self && deps_.membership.is_up(node)) {
      queries_.ask(session.id, Query{self, node, 0, KeyspaceId(), only, request});
    }
  }
  return {};
}

void ScriptKill::reply(Session& session) {
  Gather kills;
  bool silent = false;
  for (const auto& asked : queries_.take(session.id)) {
    const bool answered =
        asked.answer && !asked.answer->refused && kv::replay(asked.answer->reply, kills);
    silent = silent || !answered;
  }
  auto& reply = deps_.sessions.reply(session);
  if (killed_ || kills.sum() > 0) {
    return reply.status("OK");
  }
  reply.error(silent
                  ? Error{ErrorCode::kUnknown, "a node did not answer; it may be running a script"}
                  : Error{ErrorCode::kNotBusy, {}});
}

}  // namespace kvorum::node
