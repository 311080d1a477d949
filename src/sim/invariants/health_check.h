// Checks that no node reports an outage of a cluster that is at rest.
#pragma once

#include "sim/engine/caller.h"

namespace kvorum::sim {

// Does nothing unless all members are running.
void check_health(Caller& caller);

}  // namespace kvorum::sim
