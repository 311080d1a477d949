// Runs the events of a history (sim/loads/healing/healing_histories.h).
#pragma once

#include <functional>

#include "base/bytes.h"
#include "sim/engine/caller.h"

namespace kvorum::sim {

// Needs a cluster at rest, and finally ends all its faults. `on_removal` precedes each request to
// remove a member.
void run_healing_history(Caller& caller, ByteView events,
                         const std::function<void(NodeId)>& on_removal);

}  // namespace kvorum::sim
