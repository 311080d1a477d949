// Chooses the nodes of all placed keyspaces together (docs/internals/placement.md).
#pragma once

#include <map>
#include <set>

#include "health/health_facts.h"
#include "model/keyspaces/keyspace.h"
#include "node/control/planning/cluster_view.h"
#include "node/control/planning/zones.h"

namespace kvorum::node {

struct ReplicaPlan {
  std::map<KeyspaceId, Placement::Sets> replicas;
  bool awaits_sizes = false;         // it is not balanced by size yet
  std::set<KeyspaceId> provisional;  // these avoid a node that cannot receive just now
};

// Only keyspaces that have not been planned for the active nodes change. Away members
// receive nothing, unless there are too few others.
ReplicaPlan plan_replicas(const KeyspaceTable& table, const ClusterView& view);

// Of the active members: their zones if those have an effect, and otherwise their hosts.
FailureDomains failure_domains(const MemberList& list);

// Why the node cannot receive the partition, or the rest of it.
status::MoveObstacle receiving_obstacle(NodeId node, PartitionId id, bool has_begun,
                                        const ClusterView& view);

std::vector<NodeId> nodes_except(std::vector<NodeId> nodes, const std::vector<NodeId>& others);

}  // namespace kvorum::node
