// Whether every partition keeps its quorum if some nodes stop (docs/operating/membership.md,
// Stopping nodes safely).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "health/health_facts.h"

namespace kvorum::status {

struct StopVerdict {
  enum class Kind : std::uint8_t { kYes, kNo, kUnknown };
  static constexpr std::size_t kMaxReasons = 16;  // one more line counts the rest

  Kind kind = Kind::kYes;
  std::vector<std::string> reasons = {};
};

// A partition that has none of the nodes does not matter, even if it is down. Group 0 always does.
// With `ignores_unavoidable`, an outage is accepted if waiting would not avoid it.
StopVerdict assess_stop(const HealthFacts& facts, const NodeIds& stopping,
                        bool ignores_unavoidable);

}  // namespace kvorum::status
