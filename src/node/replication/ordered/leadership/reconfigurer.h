// Brings each group that this node leads to the configuration that group 0 asks for, one voter at a
// time. A node is promoted when it has caught up, and demoted only if a majority of the remaining
// voters answers. A leader that is to be demoted transfers leadership first.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/peer_health.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/leadership/leader_choice.h"
#include "node/replication/ordered/partitions.h"
#include "raft/raft.h"

namespace kvorum::node {

class Reconfigurer {
 public:
  static constexpr std::uint64_t kMaxVoterLag = 256;  // entries
  static constexpr Duration kLagInterval = 500ms;

  struct Deps {
    Runtime& runtime;
    const Membership& membership;
    const Metadata& metadata;
    Partitions& partitions;
    const GroupDirectory& groups;
    const PeerHealth& health;
    SuccessorChoice choose_successor;
  };

  explicit Reconfigurer(Deps deps) : deps_(std::move(deps)) {}

  // Proposes the next change in each group, at once or after the evaluation in progress.
  void tick();
  // Whether the follower answers, with the disk that is to vote for it, and has what was committed
  // one to two kLagIntervals ago. A distant follower always lacks newer entries.
  bool is_caught_up(const Partition& partition, const raft::Progress& peer) const;

 private:
  using Peers = std::vector<raft::Progress>;

  struct CommitSamples {
    Index older;
    Index newer;
  };

  void sample_commits();
  void propose_next(Partition& partition);
  std::optional<raft::Config> with_learners(const Partition& partition) const;
  std::optional<raft::Config> with_voter(const Partition& partition, const Peers& peers) const;
  std::optional<raft::Config> without_voter(Partition& partition, const Peers& peers) const;
  std::optional<raft::Config> with_lease_option(const Partition& partition) const;
  // False while a replica that is moved to the node has not applied what it has received.
  bool has_applied(PartitionId id, NodeId node) const;
  bool answers(const raft::Progress& peer) const;
  bool is_live_voter(const raft::Progress& peer) const;
  // The silent away voter to demote before the next promotion; 0: none.
  NodeId voter_to_demote_first(const raft::Config& config, const Peers& peers) const;

  Deps deps_;
  std::map<PartitionId, CommitSamples> commits_;  // of the groups that this node leads
  Instant sample_at_ = Instant::min();
  std::vector<NodeId> voters_;   // wanted
  std::uint64_t placement_ = 0;  // its number; 0: the partition is on all nodes
};

}  // namespace kvorum::node
