// Freezes and restarts masters, one at a time, under the clients that scan, flush and subscribe.
// They must be served again after each step. The drill flushes `main`, so it ends a run.
#pragma once

#include "sim/engine/caller.h"
#include "sim/loads/slots/scan_load.h"
#include "sim/loads/slots/shard_subscribers.h"

namespace kvorum::sim {

void run_slot_drill(Caller& caller, ScanLoad& scans, ShardSubscribers& subscribers);

}  // namespace kvorum::sim
