#include "node/reporting/stats/latency.h"

#include <algorithm>
#include <chrono>

namespace kvorum::node {
namespace {

std::int64_t microseconds(Duration duration) {
  return std::chrono::duration_cast<std::chrono::microseconds>(duration).count();
}

}  // namespace

void Latency::end_turn(Instant now) {
  for (const auto& group : open_) {
    add(now - group.arrived, group.requests);
  }
  open_.clear();
}

void Latency::add(Duration duration, std::uint64_t count) {
  const auto bucket =
      std::lower_bound(kBounds.begin(), kBounds.end(), microseconds(duration)) - kBounds.begin();
  buckets_[static_cast<std::size_t>(bucket)] += count;
  sum_ += duration * static_cast<Duration::rep>(count);
}

status::Histogram Latency::histogram() const {
  status::Histogram result;
  result.buckets.reserve(kBounds.size());
  for (std::size_t i = 0; i < kBounds.size(); ++i) {
    result.count += buckets_[i];
    result.buckets.push_back({kBounds[i], result.count});
  }
  result.count += buckets_.back();
  result.sum_usec = microseconds(sum_);
  return result;
}

}  // namespace kvorum::node
