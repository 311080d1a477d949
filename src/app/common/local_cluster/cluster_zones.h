// `kvorum cluster start --zones`: the zones of a cluster on this machine.
#pragma once

#include <optional>
#include <string>

#include "app/common/local_cluster/cluster_dir.h"
#include "model/cluster/node_zones.h"

namespace kvorum::app {

// The zones for a start with this value of --zones. An existing cluster keeps its own.
Result<NodeZones> plan_zones(const ClusterDir& dir, const ClusterConfig& config,
                             const std::optional<std::string>& list);

// Records the zone of a new node: `wanted`, or else the one with the fewest nodes.
Result<void> add_to_zone(const ClusterDir& dir, const ClusterConfig& config, NodeId node,
                         const std::optional<std::string>& wanted);

// Waits until every node of a new cluster knows all zones, and the votes and replicas have spread
// over them. Signals must be held.
Result<void> await_zones(const ClusterDir& dir, const ClusterConfig& config);

}  // namespace kvorum::app
