// Compares KV.READY and INFO health with the faults that the simulator has caused
// (docs/internals/liveness.md).
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "sim/engine/caller.h"
#include "sim/engine/nemesis.h"

namespace kvorum::sim {

// Checks during the permanent faults, then without faults, and then during one-way or partial cuts,
// which it leaves in place.
void run_report_drill(Caller& caller, Nemesis& nemesis,
                      std::map<std::string, std::uint64_t>& counts);

}  // namespace kvorum::sim
