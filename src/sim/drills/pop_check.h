// Checks the blocking pops of a node without a replica, with a fault at each critical moment.
#pragma once

#include "sim/engine/caller.h"

namespace kvorum::sim {

// Needs a cluster at rest. It does nothing if all nodes have the queues' partition.
void check_forwarded_pops(Caller& caller);

}  // namespace kvorum::sim
