// Tells the operator which members are away, which keyspaces are endangered, and why nothing moves.
#pragma once

#include <string>
#include <vector>

#include "model/keyspaces/keyspace.h"
#include "node/control/planning/cluster_view.h"

namespace kvorum::node {

// At most one note for each member, one for each keyspace, and one for the cluster's voters.
std::vector<std::string> describe_healing(const KeyspaceTable& table, const ClusterView& view);

}  // namespace kvorum::node
