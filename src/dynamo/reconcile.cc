// Reconciliation: before a keyspace relies on a new W, R or durability, each replica pulls
// everything that the others have, and syncs it (docs/internals/partitions.md, Transitions).
//
// Only a round that this replica starts after the request counts. An equal hash from a peer is no
// substitute, because the peer may have sent it before the request.
#include <algorithm>

#include "dynamo/partition.h"
#include "dynamo/reads.h"
#include "dynamo/writes.h"

namespace kvorum::dynamo {

// A node that is still getting its first copy in a move has acknowledged no write.
bool Partition::needs_reconciling(NodeId node, const Pair& pair) const {
  const auto& wanted = config.reconciliation;
  return pair.reconciled != wanted.id && has_node(wanted.nodes, node) &&
         has_node(owners.readable(), node);
}

void Partition::check_reconciled() {
  const auto id = config.reconciliation.id;
  const auto is_missing = [this](const auto& item) {
    return needs_reconciling(item.first, item.second);
  };
  if (id != 0 && reconciled != id && std::ranges::none_of(pairs, is_missing)) {
    reconciled = id;
    sync();
  }
}

bool Writes::has_unstored(Instant deadline) const {
  const auto is_older = [deadline](const auto& write) { return write->deadline <= deadline; };
  return std::ranges::any_of(waiting_, is_older) ||
         std::ranges::any_of(writes_, [&](const auto& item) {
           return item.second->forwarded && is_older(item.second);
         });
}

bool Reads::holds_write(Instant deadline) const {
  return std::ranges::any_of(reads_, [deadline](const auto& item) {
    const auto& write = item.second->write;
    return write != nullptr && write->deadline <= deadline;
  });
}

}  // namespace kvorum::dynamo
