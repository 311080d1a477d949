// Which nodes hold each data partition, and whose writes each of them receives.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "node/replication/ordered/group_directory.h"

namespace kvorum::node {

class ReplicaLayout {
 public:
  struct Placed {
    KeyspaceId keyspace;
    bool leaderless = false;
    std::vector<NodeId> replicas;

    // The names under which a replica tracks the partition's sources: every other replica of a
    // leaderless partition, or 0 for whichever node leads an ordered one.
    std::vector<NodeId> sources_of(NodeId replica) const;
  };
  // One line of the meter's output.
  struct Series {
    KeyspaceId keyspace;
    NodeId replica;
    NodeId source;

    friend auto operator<=>(const Series&, const Series&) = default;
  };

  // Returns whether the keyspaces or the members have changed.
  bool refresh(const KeyspaceTable& table, const Membership& membership,
               const GroupDirectory& groups);

  const std::map<PartitionId, Placed>& partitions() const { return partitions_; }
  const Placed* find(PartitionId id) const;
  const std::set<Series>& series() const { return series_; }

 private:
  void add(PartitionId id, Placed placed);

  std::uint64_t version_ = 0;
  std::vector<NodeId> nodes_;
  std::map<PartitionId, Placed> partitions_;
  std::set<Series> series_;
};

}  // namespace kvorum::node
