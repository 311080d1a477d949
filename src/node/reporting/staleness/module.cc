#include "node/reporting/staleness/module.h"

#include "node/replication/ordered/partition.h"

namespace kvorum::node {

void StalenessModule::drain() {
  if (const auto partition = deps_.leaderless.core().last_written()) {
    meter_.observe(partition);
  }
  if (!meter_.drain()) {
    return;
  }
  deps_.leaderless.set_ranking(deps_.cluster.peer_health.ranking());
  for (const auto node : deps_.cluster.membership.nodes()) {
    if (const auto time = deps_.cluster.peer_health.round_trip(deps_.runtime.self(), node)) {
      deps_.runtime.windows().set_round_trip(node, *time);
    }
  }
}

std::optional<WriteMark> StalenessModule::newest(PartitionId id) const {
  if (const auto* partition = deps_.partitions.find(id)) {
    const auto& raft = partition->raft();
    return raft.role() == raft::Role::kLeader ? std::optional(WriteMark{id, raft.commit().value()})
                                              : std::nullopt;
  }
  const auto& core = deps_.leaderless.core();
  const auto* table = core.table(id);
  return table != nullptr ? std::optional(WriteMark{id, core.last_counter(id), table->digest()})
                          : std::nullopt;
}

bool StalenessModule::is_visible(const WriteMark& mark, ReplicaId source) const {
  if (const auto* partition = deps_.partitions.find(mark.partition)) {
    return partition->machine().applied().value() >= mark.position;
  }
  // After a lost message, the cover waits for anti-entropy even if the records are already equal.
  const auto& core = deps_.leaderless.core();
  const auto* table = core.table(mark.partition);
  return table != nullptr &&
         (table->digest() == mark.digest || core.cover_of(mark.partition, source) >= mark.position);
}

bool StalenessModule::is_unready(PartitionId id) const {
  if (deps_.disk.queue().is_overdue()) {
    return true;  // a follower still applies entries, but only until the leader's window is full
  }
  if (const auto* partition = deps_.partitions.find(id)) {
    return !partition->serves() || partition->is_catching_up() ||
           !deps_.cluster.peer_health.answers(partition->raft().leader()) ||
           !deps_.partitions.group0().serves() || deps_.disk.is_low();
  }
  const auto& core = deps_.leaderless.core();
  return !core.has_data(id) || !core.refilled(id) || deps_.fencing.in_doubt() ||
         deps_.disk.is_low();
}

}  // namespace kvorum::node
