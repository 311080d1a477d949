// Where each partition is, who votes in it and whether it is available, placed or not. The answers
// come from the keyspace table, this node's replicas and the reports of the leaders.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/peer_reports.h"
#include "node/base/cluster/quorum_health.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/partitions.h"
#include "node/replication/ordered/placement_report.h"

namespace kvorum::node {

// The holders of a placed partition that have all its data. A leaving one counts while the leader's
// report, if there is one, lists it as a voter. After that, an arriving voter takes its place.
std::vector<NodeId> complete_replicas(const Placement& placement, std::size_t ordinal,
                                      const GroupReport* report);

class GroupDirectory {
 public:
  static constexpr Duration kReportInterval = 1s;

  struct Leadership {
    NodeId leader;  // 0: none is known now
    Term term;
  };

  GroupDirectory(Runtime& runtime, const Membership& membership, const Metadata& metadata,
                 const QuorumHealth& health, const Partitions& partitions)
      : runtime_(runtime),
        membership_(membership),
        metadata_(metadata),
        health_(health),
        partitions_(partitions) {}

  // Of an ordered partition. One that is not placed is resident on every node.
  Residence residence(PartitionId id, NodeId node) const;
  // The nodes that have a replica or are receiving one. Lost nodes count until they are replaced.
  std::vector<NodeId> holders(PartitionId id) const;
  std::vector<NodeId> holders(PartitionId id, Residence only) const;
  // Without the nodes that are still receiving theirs, or are leaving and have no vote.
  std::vector<NodeId> complete_holders(PartitionId id) const;
  // The nodes that have and keep a replica of any partition of the keyspace, ascending.
  std::vector<NodeId> residents(const Keyspace& keyspace) const;
  // How many complete holders are this node or linked to it, for the partition that has the fewest.
  std::size_t reachable_replicas(const Keyspace& keyspace) const;
  // Those beyond the first, which is what WAIT can reach. For an unknown keyspace, all peers count.
  std::size_t reachable_copies(KeyspaceId id) const;
  // The voters that the group works towards, and the number of their placement (0: it has none).
  std::vector<NodeId> wanted_voters(PartitionId id) const;
  std::uint64_t placement_number(PartitionId id) const;

  Leadership leadership(PartitionId id) const;
  bool is_available(PartitionId id) const { return leadership(id).leader != NodeId(); }
  // For a request that found no leader of the partition. It names the nodes to look at.
  Error no_leader(PartitionId id) const;
  // This node's replicas of the groups that are on all nodes, and whether none is missing.
  std::vector<const Partition*> common_groups() const;
  bool has_common_groups() const;

  void on_report(NodeId from, PlacementReport report);
  void forget_dropped();
  // The newest report of any leader, however old. Null if there has been none.
  const GroupReport* find(PartitionId id) const;
  // The same, but null if this node's replica follows the log, and so knows better.
  const GroupReport* find_remote(PartitionId id) const;
  const std::map<PartitionId, GroupReport>& all() const { return groups_; }
  // Null if the node has not reported recently.
  const PlacementReport* report_of(NodeId node) const;

  // Changes with every report.
  std::uint64_t revision() const { return revision_; }
  void wake_on_report(ConnId conn) { waiters_.insert(conn); }

 private:
  void on_change();

  Runtime& runtime_;
  const Membership& membership_;
  const Metadata& metadata_;
  const QuorumHealth& health_;
  const Partitions& partitions_;
  std::map<PartitionId, GroupReport> groups_;
  PeerReports<PlacementReport> reports_{runtime_, membership_, 5 * kReportInterval / 2};
  std::uint64_t revision_ = 0;
  std::set<ConnId> waiters_;
};

}  // namespace kvorum::node
