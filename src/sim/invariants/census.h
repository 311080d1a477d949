// Helpers for the checks of a cluster at rest.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "sim/engine/caller.h"

namespace kvorum::sim {

inline constexpr Duration kPauseAtRest = 1s;

// The keys that DBSIZE, KEYS and SCAN report.
struct KeyCensus {
  void add(Caller& caller, const Target& target);
  // Whether all three agree on this number.
  bool counts(std::size_t keys) const;
  std::string text() const;
  bool operator==(const KeyCensus&) const = default;

  std::int64_t size = 0;
  std::multiset<std::string> listed;
  std::multiset<std::string> scanned;
};

// Even at rest, keys expire and leaders are rebalanced, so a check may need several attempts.
// Returns the last complaint of `attempt`, or an empty string once it has none.
std::string repeat_at_rest(Caller& caller, const std::function<std::string()>& attempt);
// Fails the run with that complaint.
void require_at_rest(Caller& caller, const char* invariant,
                     const std::function<std::string()>& attempt);

}  // namespace kvorum::sim
