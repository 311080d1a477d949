// Checks that a connection does not go back in time when its lane changes its host.
#pragma once

#include "sim/caller.h"

namespace kvorum::sim {

// A connection at a node without a replica writes a key, uses another partition, and can then reach
// only a replica that lacks the write. Needs a cluster at rest, and leaves it recovering.
void check_lower_bound(Caller& caller);

}  // namespace kvorum::sim
