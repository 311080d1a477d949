// What a node stores about its leaderless replica as a whole.
#pragma once

#include <cstdint>
#include <optional>

#include "dynamo/core.h"
#include "model/dot.h"
#include "store/store.h"

namespace kvorum::node {

struct ReplicaRecord {
  ReplicaId self;
  bool first_life = false;  // the first start on this disk
  bool in_order = false;    // the previous run stopped cleanly, so nothing was lost
  dynamo::Bounds bounds = {};
  Incarnation started_over_from = {};   // the last incarnation that was fenced
  std::optional<WallMs> heard_at = {};  // from the leader of group 0

  // Keeps the stored incarnation only after a clean stop. Otherwise keys may have been lost, and
  // the node continues as a new replica.
  Result<void> read(const store::Store& store, std::uint64_t boot);
  // `stopped_in` is the boot count at a clean stop, and 0 otherwise.
  void write(std::uint64_t stopped_in, store::Batch& batch) const;
};

}  // namespace kvorum::node
