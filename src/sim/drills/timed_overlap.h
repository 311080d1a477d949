// Times concurrent requests at the leader and at its farthest follower, against the exact distances
// (docs/internals/liveness.md). It then loses one batch of that follower, and counts the resends.
#pragma once

#include <string>

#include "sim/engine/caller.h"

namespace kvorum::sim {

// The keyspace must be ordered and have one partition, and the network must be calm.
void time_overlap(Caller& caller, const std::string& keyspace);

}  // namespace kvorum::sim
