#include "node/staleness/module.h"

#include "node/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr Duration kOverdueDiskWrite = 2s;

}  // namespace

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
  check_disk();
  deps_.cluster.peer_health.set_own_disk_stalled(is_disk_stalled_);
}

void StalenessModule::check_disk() {
  const auto now = deps_.runtime.now().mono;
  auto earlier = std::exchange(disk_waits_, {});
  is_disk_stalled_ = false;
  const auto add = [&](const DiskWaits::key_type& wait) {
    disk_waits_.insert(earlier.extract(wait));
    const auto since = disk_waits_.try_emplace(wait, now).first->second;
    is_disk_stalled_ = is_disk_stalled_ || now - since >= kOverdueDiskWrite;
  };
  if (const auto ticket = deps_.leaderless.awaited_ticket(); ticket != 0) {
    add({std::nullopt, ticket});
  }
  for (const auto& [id, partition] : deps_.partitions) {
    const auto& raft = partition->raft();
    if (raft.persisted() < raft.last_index() && !partition->is_catching_up()) {
      add({id, raft.persisted().value()});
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
  if (is_disk_stalled_) {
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
