// Where the partitions of a leaderless keyspace go when the members change, and when a move enters
// its next phase (model/keyspaces/placement.h).
#pragma once

#include <vector>

#include "model/keyspaces/keyspace.h"
#include "node/control/planning/cluster_view.h"

namespace kvorum::node {

struct MoveProgress {
  std::uint64_t copied = 0;  // replicas of partitions that have completed this phase
  std::uint64_t total = 0;
  std::vector<NodeId> unaware;  // have not confirmed the placement
  std::vector<NodeId> busy;     // have, and not completed the phase
};
MoveProgress progress_of(const Keyspace& keyspace, const MemberList& list, const ClusterView& view);

// Begins a move, or takes it to its next phase, if the nodes are ready for that.
void advance_placement(Keyspace& keyspace, const MemberList& list, const ClusterView& view);

}  // namespace kvorum::node
