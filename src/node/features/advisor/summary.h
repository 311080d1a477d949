// Ranks the advice for all keyspaces, and says what to do and what that saves in all.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "node/features/advisor/advice.h"

namespace kvorum::node {

// The summary covers this many suggestions, and `kvorum advise` and the console show them first.
inline constexpr std::size_t kTopSuggestions = 5;

struct RankedAdvice {
  const Keyspace* keyspace = nullptr;
  Advice advice;
  std::uint64_t wait_share_ppm = 0;  // of the time that the reads of all rows waited
  bool is_top = false;
};

// Sorts by the total time that reads waited, then by their number, and fills in the other fields.
void rank_advice(std::vector<RankedAdvice>& rows);

// One or two sentences about ranked rows.
std::string summarize_advice(const std::vector<RankedAdvice>& rows);

}  // namespace kvorum::node
