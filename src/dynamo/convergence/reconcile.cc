// Reconciliation: before a keyspace relies on a new W, R or durability, each replica pulls
// everything that the others have, and syncs it (docs/internals/partitions.md, Transitions).
//
// Only a round that this replica starts after the request counts. An equal hash from a peer is no
// substitute, because the peer may have sent it before the request.
#include "dynamo/convergence/reconcile.h"

#include <algorithm>

#include "dynamo/partition.h"

namespace kvorum::dynamo {

// A node that is still getting its first copy in a move has acknowledged no write.
bool ReconcileProgress::owes_round(NodeId node, const Pair& pair) const {
  const auto& wanted = partition_->config.reconciliation;
  return pair.reconciled != wanted.id && has_node(wanted.nodes, node) &&
         has_node(partition_->owners.readable(), node);
}

void ReconcileProgress::update() {
  const auto id = partition_->config.reconciliation.id;
  const auto is_missing = [this](const auto& item) { return owes_round(item.first, item.second); };
  if (id != 0 && completed_ != id && std::ranges::none_of(partition_->pairs, is_missing)) {
    completed_ = id;
    partition_->sync();
  }
}

}  // namespace kvorum::dynamo
