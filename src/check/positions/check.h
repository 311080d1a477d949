// The model `positions`: a request's position is not below that of an earlier one which its level
// promises to include. It takes O(n log n) for a given number of recordings.
#pragma once

#include <cstdint>
#include <vector>

#include "check/positions/history.h"
#include "check/verdict.h"

namespace kvorum::check::positions {

enum class Rule : std::uint8_t { kRealTime, kBounded, kSession, kQuorum };

struct Violation {
  std::uint32_t earlier = 0;  // indices into History::requests
  std::uint32_t later = 0;
  Rule rule = Rule::kRealTime;
};

struct Tally {
  std::uint64_t checked = 0;
  std::uint64_t compared = 0;  // of those, the requests that a rule relates to an earlier one
  std::uint64_t violations = 0;
  // Estimates.
  std::uint64_t stale = 0;
  Duration max_age = {};
};

struct Findings {
  Answer answer = Answer::kUnknown;  // unknown: nothing was compared
  Tally total;
  std::uint64_t unwitnessed = 0;      // leaderless reads that may be violations; not in the tallies
  std::vector<Tally> groups;          // parallel to History::groups
  std::vector<Violation> violations;  // one for each request that breaks a rule, by its end
};

Findings check(const History& history);

}  // namespace kvorum::check::positions
