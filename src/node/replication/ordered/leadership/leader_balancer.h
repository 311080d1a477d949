// Moves the groups that this node leads to where choose_leader() wants them
// (docs/internals/leaders.md).
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/peer_health.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/leadership/leader_choice.h"
#include "node/replication/ordered/leadership/leader_tenure.h"
#include "node/replication/ordered/leadership/link_history.h"
#include "node/replication/ordered/leadership/reconfigurer.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class LeaderBalancer {
 public:
  struct Deps {
    Runtime& runtime;
    const Membership& membership;
    const Metadata& metadata;
    Partitions& partitions;
    const Reconfigurer& reconfigurer;
    const GroupDirectory& groups;
    const PeerHealth& health;
    const DiskBudget& disk;
  };

  explicit LeaderBalancer(const Deps& deps) : deps_(deps) {}

  // This node has asked to lead the partition, and keeps it until the election after that.
  void pin(const Partition& partition);
  // Whether this node has links to all replicas that the leader has links to, and to more.
  bool is_better_linked(PartitionId id, NodeId leader) const;
  // Now or in the last 30 s.
  bool has_stalled_recently(NodeId node) const;
  // For a leader that has to give up its group: the fittest candidate, and the first of equals.
  // Raft knows nothing of disks, nor of replicas that are loading. 0 if there is no candidate.
  NodeId choose_successor(PartitionId id, const std::vector<NodeId>& candidates) const;
  // Once a second.
  void tick();

 private:
  using Counts = std::map<NodeId, std::size_t>;

  bool is_ready(NodeId node, PartitionId id) const {
    return deps_.health.ranking().is_ready(node, id);
  }
  void sample_links();
  bool is_settled(NodeId node) const;
  // The counts of these groups are balanced together.
  void balance(const std::vector<PartitionId>& ids, bool is_placed);
  // Without the counts, and with no voter eligible.
  LeaderSituation situation_of(const Partition& partition) const;
  std::optional<LeaderMove> choose(const Partition& partition, const Counts& led,
                                   bool balances_counts) const;
  Eligibility eligibility(const Partition& partition, const raft::Progress& peer) const;
  bool can_win_without_leader(const Partition& partition, NodeId candidate) const;
  void transfer(Partition& partition, LeaderMove move);

  Deps deps_;
  LinkHistory links_;
  std::map<PartitionId, LeaderTenure> tenures_;  // of this node's replicas
};

}  // namespace kvorum::node
