// Limits the time of a snapshot, a catch-up from the log, a replica move or a backup by its size.
// It must not disturb other databases, nor cause an election.
#pragma once

#include <cstdint>

#include "sim/engine/caller.h"
#include "sim/loads/liveness/progress_check.h"

namespace kvorum::sim {

// The values of the option `transfer`.
enum class Transfer : std::uint8_t {
  kNone,
  kSnapshot,
  kMove,
  kBackup,
  kValue,
  kLeaderlessBackup,
  kCatchUp,
  kLeaderlessMove,
  kLongWrite,
  kOverloadedSnapshot
};

// Fills the keyspace, which is ordered, not placed and has one partition, and transfers it while
// its leader serves reads. The cluster must be healthy and the network calm, as they are
// afterwards. Runs the simulation.
void time_transfer(Caller& caller, ProgressCheck& check, const std::string& keyspace);

}  // namespace kvorum::sim
