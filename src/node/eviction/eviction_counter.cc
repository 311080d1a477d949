#include "node/eviction/eviction_counter.h"

#include <algorithm>

#include "node/ordered/partition.h"

namespace kvorum::node {

void EvictionCounter::on_applied(PartitionId id) {
  ++total_;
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
      total_ += count - std::min(count, before[id]);
    }
  }
  before = counts;
}

}  // namespace kvorum::node
