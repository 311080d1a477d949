// The model `positions`: a request's position is not below that of an earlier one which its level
// promises to include. It takes O(n log n) for a given number of recordings.
#pragma once

#include <cstdint>
#include <vector>

#include "check/positions/history.h"
#include "check/verdict.h"

namespace kvorum::check::positions {

enum class Rule : std::uint8_t { kRealTime, kBounded, kSession, kQuorum, kDurability };

struct Violation {
  std::uint32_t earlier = 0;  // indices into History::requests
  std::uint32_t later = 0;
  Rule rule = Rule::kRealTime;
};

struct Tally {
  std::uint64_t checked = 0;
  std::uint64_t compared = 0;  // of those, the requests that a rule relates to an earlier one
  std::uint64_t violations = 0;
  std::uint64_t merged = 0;  // with conflict=merge: not checked, but their stale reads are counted
  // Estimates.
  std::uint64_t stale = 0;
  Duration max_age = {};
  std::uint64_t stale_unchecked = 0;  // weak reads that name no key

  std::uint64_t requests() const { return checked + merged; }
};

// Acknowledged leaderless writes that a read with an overlapping quorum did not find after the
// restart of a replica.
struct Losses {
  bool is_checked = false;             // whether a write was recorded whose loss can be detected
  std::uint64_t permitted = 0;         // they were acknowledged before they were synced
  std::uint64_t permitted_misses = 0;  // of those, an unrecorded deletion may explain these
  std::uint64_t forbidden = 0;         // they were synced, and the read returned an older version
  std::uint64_t suspected = 0;  // they were synced, but an unrecorded deletion may explain the miss
  // Last writes of their keys before a gap in the recording, which no such read has followed.
  std::uint64_t unverified = 0;
};

struct Findings {
  Answer answer = Answer::kUnknown;  // unknown: nothing was compared
  Tally total;
  std::uint64_t unwitnessed = 0;   // leaderless reads that may be violations; not in the tallies
  std::uint64_t with_context = 0;  // requests for History::context_keys; not in them either
  std::uint64_t recorded = 0;      // requests, each once however many keys it has
  Losses losses;
  std::vector<Tally> groups;          // parallel to History::groups
  std::vector<Violation> violations;  // one for each request that breaks a rule, by its end
};

Findings check(const History& history);

}  // namespace kvorum::check::positions
