// Checks that cut a node without a replica off from the replicas of `main`. They need a cluster at
// rest.
#pragma once

#include "sim/engine/caller.h"

namespace kvorum::sim {

// A connection writes a key, uses another partition, and can then reach only a replica that lacks
// the write. It must not read the old value.
void check_lower_bound(Caller& caller);

// A client caches a key, and its node then misses a write of it. The cache must be invalidated.
void check_missed_invalidation(Caller& caller);

}  // namespace kvorum::sim
