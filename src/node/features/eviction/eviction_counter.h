// Counts evicted keys: as this node applies their deletions, or as remote leaders report them.
#pragma once

#include <cstdint>
#include <map>

#include "node/base/cluster/metadata.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class EvictionCounter {
 public:
  using Counts = std::map<PartitionId, std::uint64_t>;

  explicit EvictionCounter(const Partitions& partitions) : partitions_(partitions) {}

  void on_applied(PartitionId id);
  // With another node's as_leader().
  void on_report(NodeId from, const Counts& counts);
  const Counts& as_leader() const { return as_leader_; }
  std::uint64_t total() const { return total_; }
  std::uint64_t of(const Keyspace& keyspace) const;
  void reset();
  void forget_dropped(const Metadata& metadata);

 private:
  const Partitions& partitions_;
  std::uint64_t total_ = 0;
  Counts by_partition_;
  Counts as_leader_;
  std::map<NodeId, Counts> reported_;
};

}  // namespace kvorum::node
