#include "node/features/eviction/eviction_counter.h"

#include <algorithm>

#include "node/replication/ordered/partition.h"

namespace kvorum::node {

void EvictionCounter::on_applied(PartitionId id) {
  ++total_;
  ++by_partition_[id];
  const auto* const replica = partitions_.find(id);
  if (replica != nullptr && replica->raft().role() == raft::Role::kLeader &&
      ++as_leader_[id] == 1) {
    std::erase_if(as_leader_,
                  [this](const auto& one) { return partitions_.find(one.first) == nullptr; });
  }
}

// A node's first report is the baseline.
void EvictionCounter::on_report(NodeId from, const Counts& counts) {
  auto& before = reported_.try_emplace(from, counts).first->second;
  for (const auto& [id, count] : counts) {
    if (partitions_.find(id) == nullptr) {
      const auto added = count - std::min(count, before[id]);
      total_ += added;
      by_partition_[id] += added;
    }
  }
  before = counts;
}

std::uint64_t EvictionCounter::of(const Keyspace& keyspace) const {
  std::uint64_t sum = 0;
  for (auto at = by_partition_.lower_bound(keyspace.first_partition);
       at != by_partition_.end() && keyspace.has(at->first); ++at) {
    sum += at->second;
  }
  return sum;
}

void EvictionCounter::reset() {
  total_ = 0;
  by_partition_.clear();
}

void EvictionCounter::forget_dropped(const Metadata& metadata) {
  for (const auto& [id, count] : by_partition_) {
    if (const auto* const keyspace = metadata.keyspaces().successor_of(id)) {
      by_partition_[keyspace->first_partition] += count;
    }
  }
  std::erase_if(by_partition_, [&](const auto& one) { return metadata.is_dropped(one.first); });
}

}  // namespace kvorum::node
