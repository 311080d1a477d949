// Stalls the disk of a leader under load, and checks each rule of docs/internals/stalled-disks.md.
#pragma once

#include "sim/engine/caller.h"

namespace kvorum::sim {

// Runs the simulation. The cluster must be healthy, and have four nodes without distances.
void run_disk_drill(Caller& caller);

}  // namespace kvorum::sim
