#include "check/positions/order.h"

#include <algorithm>

#include "base/check.h"

namespace kvorum::check::positions {

std::int64_t start_of(const Request& request, Clock clock) {
  if (clock == Clock::kCounter) {
    return static_cast<std::int64_t>(request.start_event);
  }
  return (clock == Clock::kAuditor ? request.start : request.estimated_start()).count();
}

std::int64_t end_of(const Request& request, Clock clock) {
  if (clock == Clock::kCounter) {
    return static_cast<std::int64_t>(request.end_event);
  }
  return (clock == Clock::kAuditor ? request.end : request.estimated_end()).count();
}

bool is_below(const History& history, RequestId a, RequestId b) {
  const auto& low = history.requests[a];
  const auto& high = history.requests[b];
  if (low.position != high.position) {
    return low.position < high.position;
  }
  return history.group_of(a).is_write && low.tiebreak < high.tiebreak;
}

HighWaterMark::HighWaterMark(const History& history, const Events& ends) : history_(history) {
  const auto rank = [&history](RequestId id) {
    return std::pair(history.requests[id].position, history.requests[id].tiebreak);
  };
  for (const auto& end : ends) {
    if (steps_.empty() || rank(steps_.back().second) < rank(end.second)) {
      steps_.push_back(end);
    }
  }
}

RequestId HighWaterMark::before(std::int64_t time) const {
  const auto next = std::partition_point(steps_.begin(), steps_.end(),
                                         [time](const auto& step) { return step.first < time; });
  return next == steps_.begin() ? kNoRequest : std::prev(next)->second;
}

std::int64_t HighWaterMark::reached(std::uint64_t position) const {
  const auto first = std::partition_point(steps_.begin(), steps_.end(), [&](const auto& step) {
    return history_.requests[step.second].position < position;
  });
  CHECK(first != steps_.end());
  return first->first;
}

}  // namespace kvorum::check::positions
