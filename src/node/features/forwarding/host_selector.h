// Chooses the node that runs the commands of a partition.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "node/base/cluster/module.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/partition.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

// Whether new requests may use the replica. One that is moving in or out takes them only as leader.
inline bool takes_requests(const Partition* replica) {
  return replica != nullptr && replica->serves() &&
         (replica->is_resident() || replica->raft().role() == raft::Role::kLeader);
}

// What a call needs besides a replica.
enum class HostNeed : std::uint8_t { kNothing, kLease, kLeader };

class HostSelector {
 public:
  HostSelector(const Runtime& runtime, const ClusterModule& cluster, const Partitions& partitions,
               const GroupDirectory& groups)
      : runtime_(runtime), cluster_(cluster), partitions_(partitions), groups_(groups) {}

  // This node, else the best replica by PeerRanking, and the leader on a tie. Other nodes with a
  // full disk come last. A call that needs the leader, or a lease that only the leader has,
  // takes no detour. 0: none.
  NodeId choose(PartitionId id, HostNeed need) const;
  // Whether a blocked call should leave its host for the chosen one.
  bool is_worth_moving(PartitionId id, NodeId host, NodeId chosen) const;
  NodeId leader(PartitionId id) const { return groups_.leadership(id).leader; }
  Error no_leader(PartitionId id) const { return groups_.no_leader(id); }
  // The node is not chosen for a moment.
  void avoid(PartitionId id, NodeId node);
  // The same for calls that need the leader. The node can still serve weak reads.
  void on_no_leader(PartitionId id, NodeId node);
  // The node has a full disk, which its report may not show yet.
  void on_refused(PartitionId id, NodeId node);
  bool has_full_disk(NodeId node) const;  // or a stalled one
  // Whether any reachable replica has space, even one that is avoided now.
  bool has_disk_room(PartitionId id) const;
  void tick();

 private:
  NodeId choose_other(PartitionId id, HostNeed need, bool needs_disk_room) const;
  bool has_follower_leases(PartitionId id) const;
  bool is_on_the_way(NodeId host, NodeId leader) const;

  const Runtime& runtime_;
  const ClusterModule& cluster_;
  const Partitions& partitions_;
  const GroupDirectory& groups_;
  std::map<std::pair<PartitionId, NodeId>, Instant> avoided_;  // until then
  std::map<std::pair<PartitionId, NodeId>, Instant> unled_;    // the same
  std::map<NodeId, Instant> full_;                             // the same
};

}  // namespace kvorum::node
