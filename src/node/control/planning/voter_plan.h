// Which members vote in the groups that are on every node.
#pragma once

#include <span>

#include "model/keyspaces/keyspace.h"
#include "node/control/planning/replica_moves.h"

namespace kvorum::node {

bool can_vote(NodeId node, const ClusterView& view);

// Learners that are up come first, and among them those in the zone of a voter that is `leaving`.
// Zones do not reduce the voters below what a policy of `keyspaces` needs.
void fill_voters(MemberList& list, const ClusterView& view,
                 std::span<const Keyspace> keyspaces = {}, NodeId leaving = {});

}  // namespace kvorum::node
