#include "node/replication/scripts/running.h"

#include "node/base/cluster/report_sender.h"
#include "node/base/version.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

NodeId RunningScripts::find(KeyspaceId keyspace, bool is_function, std::int64_t at_least_ms) const {
  NodeId found;
  remote_.each([&](PartitionId id, const auto& script) {
    const auto* const owner = cluster_.metadata.keyspace_of(id);
    if (!found && owner != nullptr && owner->id == keyspace &&
        script.report.is_function == is_function && script.report.elapsed_ms >= at_least_ms &&
        cluster_.membership.is_up(script.from)) {
      found = script.from;
    }
  });
  return found;
}

void RunningScripts::tick() {
  remote_.erase_if([this](const auto& item) {
    return remote_.find(item.first) == nullptr || !cluster_.membership.is_up(item.second.from);
  });
  partitions_.ready().each([this](Partition& partition) {
    const auto time = partition.worker().killable_script_time();
    if (time && partition.raft().role() == raft::Role::kLeader) {
      announced_.insert(partition.id());
      const bool is_function = partition.worker().running_function() != nullptr;
      broadcast(cluster_, RunningScriptNotice{*time / 1ms, is_function}, {partition.id()});
    }
  });
}

void RunningScripts::announce_ends() {
  std::erase_if(announced_, [this](PartitionId id) {
    auto* const partition = partitions_.find(id);
    const bool has_ended = partition == nullptr || !partition->worker().killable_script_time();
    if (has_ended) {
      broadcast(cluster_, RunningScriptNotice(), {id});
    }
    return has_ended;
  });
}

bool RunningScripts::on_message(const Query& query, RunningScriptNotice notice) {
  if (query.partitions.size() != 1) {
    return false;
  }
  const auto id = query.partitions.front();
  if (notice.elapsed_ms > 0) {
    remote_.put(id, query.from, notice);
  } else {
    remote_.erase_if(
        [&](const auto& item) { return item.first == id && item.second.from == query.from; });
  }
  return true;
}

}  // namespace kvorum::node
