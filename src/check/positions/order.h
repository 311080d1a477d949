// The orders of requests: by time and by position. Private to positions/.
#pragma once

#include <cstdint>
#include <limits>
#include <utility>
#include <vector>

#include "check/positions/history.h"

namespace kvorum::check::positions {

using RequestId = std::uint32_t;  // an index into History::requests
inline constexpr RequestId kNoRequest = std::numeric_limits<RequestId>::max();

enum class Clock : std::uint8_t {
  kAuditor,
  kCounter,  // only among the requests of one recording
  kEstimate,
};
std::int64_t start_of(const Request& request, Clock clock);
std::int64_t end_of(const Request& request, Clock clock);

// Whether a's position is below b's. Only between two ordered writes does the tiebreak count.
bool is_below(const History& history, RequestId a, RequestId b);

// The starts or the ends of some requests.
using Events = std::vector<std::pair<std::int64_t, RequestId>>;

// The highest position among the requests that have ended, as a function of time.
class HighWaterMark {
 public:
  // `ends` is sorted.
  HighWaterMark(const History& history, const Events& ends);

  // The highest request that ended before `time`, or kNoRequest.
  RequestId before(std::int64_t time) const;
  // When the mark reached a position. It must have.
  std::int64_t reached(std::uint64_t position) const;

 private:
  const History& history_;
  Events steps_;
};

}  // namespace kvorum::check::positions
