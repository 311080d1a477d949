// Checks scripts, SORT, WATCH, KV.ONCE and session tokens while a keyspace's partitions change.
#pragma once

#include "sim/engine/caller.h"

namespace kvorum::sim {

// Needs three nodes at rest. It drops a keyspace, so it must run after the checks of the loads.
void check_layouts(Caller& caller);

}  // namespace kvorum::sim
