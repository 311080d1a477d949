// Chooses the node that takes over a replica or a vote from a member that is away. Unlike a
// rebalancing, it changes nothing else (docs/internals/placement.md, Healing).
#pragma once

#include <set>
#include <string>
#include <vector>

#include "model/keyspaces/keyspace.h"
#include "node/control/planning/cluster_view.h"

namespace kvorum::node {

struct Replacement {
  NodeId from = {};
  NodeId to = {};             // 0: there is nothing to replace, or an obstacle
  std::string obstacle = {};  // for the operator
};

// The active members that are marked as away.
std::vector<NodeId> away_members(const MemberList& list);
// Those of them that are still silent.
std::vector<NodeId> absent_members(const MemberList& list, const ClusterView& view);
// The active members among `nodes` that are silent, whether or not they are marked.
std::vector<NodeId> silent_members(std::vector<NodeId> nodes, const MemberList& list,
                                   const ClusterView& view);
// Whether a placed partition has a leader, and most of its voters are well.
bool has_working_majority(PartitionId id, const ClusterView& view);

// It chooses one of the `busy` nodes only if that one is worth waiting for.
Replacement find_replica_replacement(const KeyspaceTable& table, const Keyspace& keyspace,
                                     PartitionId id, const std::set<NodeId>& busy,
                                     const ClusterView& view);
// For group 0 and the keyspaces that are not placed.
Replacement find_voter_replacement(const KeyspaceTable& table, const ClusterView& view);
// Stores that choice, if there is one.
void replace_absent_voter(KeyspaceTable& table, const ClusterView& view);

// Why no node could take over if the silent members were marked as away now; empty if one could.
std::string predict_replica_obstacle(const MemberList& list, const Keyspace& keyspace,
                                     PartitionId id, const ClusterView& view);
std::string predict_voter_obstacle(const MemberList& list, const ClusterView& view);

}  // namespace kvorum::node
