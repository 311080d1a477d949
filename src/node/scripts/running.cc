#include "node/scripts/running.h"

#include "model/peer_command.h"
#include "node/ordered/partition.h"
#include "node/version.h"

namespace kvorum::node {

NodeId RunningScripts::find(KeyspaceId keyspace, bool is_function, std::int64_t at_least_ms) const {
  for (const auto& [id, script] : remote_) {
    const auto* const owner = cluster_.metadata.keyspace_of(id);
    if (owner != nullptr && owner->id == keyspace && script.is_function == is_function &&
        script.time_ms >= at_least_ms && !is_outdated(script)) {
      return script.node;
    }
  }
  return {};
}

void RunningScripts::tick() {
  std::erase_if(remote_, [this](const auto& entry) { return is_outdated(entry.second); });
  if (!cluster_.version.allows(kReplicaQueriesSince)) {
    return;
  }
  partitions_.ready().each([this](Partition& partition) {
    const auto time = partition.worker().killable_script_time();
    if (time && partition.raft().role() == raft::Role::kLeader) {
      announced_.insert(partition.id());
      announce(partition.id(), *time, partition.worker().running_function() != nullptr);
    }
  });
}

void RunningScripts::announce_ends() {
  std::erase_if(announced_, [this](PartitionId id) {
    auto* const partition = partitions_.find(id);
    const bool has_ended = partition == nullptr || !partition->worker().killable_script_time();
    if (has_ended) {
      announce(id, Duration(), false);
    }
    return has_ended;
  });
}

void RunningScripts::announce(PartitionId id, Duration time, bool is_function) {
  const auto encoded =
      PeerCommand{PeerOp::kRunningScript, time / 1ms, is_function ? 1 : 0}.encode();
  for (const auto node : cluster_.membership.connected_nodes()) {
    cluster_.queries.tell({runtime_.self(), node, 0, KeyspaceId(), {id}, encoded});
  }
}

bool RunningScripts::on_query(const Query& query) {
  const auto notice = PeerCommand::decode(PeerOp::kRunningScript, query.command);
  if (!notice || query.partitions.size() != 1) {
    return false;
  }
  const auto id = query.partitions.front();
  if (notice->number > 0) {
    remote_[id] = {query.from, notice->number2 != 0, notice->number, runtime_.now().mono};
  } else if (const auto found = remote_.find(id);
             found != remote_.end() && found->second.node == query.from) {
    remote_.erase(found);
  }
  return true;
}

bool RunningScripts::is_outdated(const Remote& script) const {
  constexpr Duration kNoticeLifetime = 500ms;
  return !cluster_.membership.is_up(script.node) ||
         runtime_.now().mono >= script.heard_at + kNoticeLifetime;
}

}  // namespace kvorum::node
