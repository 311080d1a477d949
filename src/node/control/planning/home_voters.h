// Keyspaces that are not placed share the cluster's voters, so each of their home zones needs one.
#pragma once

#include "model/keyspaces/keyspace.h"
#include "node/control/planning/cluster_view.h"

namespace kvorum::node {

// Whether a home zone has only learners, and a voter could make room for one of them.
bool needs_home_voter(const KeyspaceTable& table);
// Exchanges one such pair, provided that the learner and all voters can vote now.
void add_home_voter(KeyspaceTable& table, const ClusterView& view);

}  // namespace kvorum::node
