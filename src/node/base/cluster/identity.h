// Who a data directory belongs to (docs/internals/cluster.md, Identity). Formed once, synced,
// checked at every start.
#pragma once

#include <cstdint>

#include "base/error.h"
#include "base/ids.h"
#include "store/store.h"

namespace kvorum::node {

struct Identity {
  ClusterId cluster;
  NodeId node;
  Incarnation incarnation;
  bool may_vote = false;   // helped to form the cluster, or was given a vote since
  std::uint64_t boot = 0;  // starts so far, this one included
};

// Reads the directory's identity, or forms it when the store is empty: `incarnation` is a fresh
// random number. Raises the boot count. All of it is on disk when this returns. kIdentity: another
// cluster's or node's directory. `is_copy` marks it for node/control/members/copy_guard.h.
Result<Identity> identify(store::Store& store, ClusterId cluster, NodeId node,
                          Incarnation incarnation, bool is_copy = false);
// The mark does not apply to a later incarnation.
Result<bool> is_marked_as_copy(const store::Store& store, Incarnation incarnation);
store::Operation clear_copy_mark();
// Nothing: the store is empty.
Result<std::optional<Identity>> read_identity(const store::Store& store);
store::Operation put_identity(const Identity& identity);

}  // namespace kvorum::node
