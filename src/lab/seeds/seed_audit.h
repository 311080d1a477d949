// Checks what the simulator's auditor has recorded, with the model `positions`.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "sim/sim.h"

namespace kvorum::lab {

struct SeedAudit {
  std::map<std::string, std::uint64_t> counts;  // for the summary of the run
  // Empty unless there is a violation:
  std::string violation;  // the first one, in a sentence
  std::string file;       // for `kvorum check --model positions`
};

SeedAudit check_audit(const std::vector<sim::AuditRecording>& recordings);

}  // namespace kvorum::lab
