// Checks that a cluster at rest tolerates the loss of any zone.
#pragma once

#include "sim/engine/caller.h"

namespace kvorum::sim {

// With three or more zones, none may hold half of a group's voters or of a leaderless partition's
// replicas, unless a configured number of replicas leaves no choice. With fewer zones, the status
// must warn of each placed keyspace.
void check_zones(Caller& caller);

}  // namespace kvorum::sim
