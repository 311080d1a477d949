#include "node/reporting/stats/latency.h"

#include <algorithm>
#include <chrono>

namespace kvorum::node {
namespace {

std::int64_t microseconds(Duration duration) {
  return std::chrono::duration_cast<std::chrono::microseconds>(duration).count();
}

constexpr auto kPartLimits = [] {
  constexpr std::size_t kBoundsPerDecade = 3;
  std::array<std::int64_t, std::tuple_size_v<Latency::Buckets>> limits{Latency::kBounds.front()};
  for (std::size_t i = 1; i < limits.size(); ++i) {
    const auto bucket = (i - 1) / Latency::kParts;
    const auto lower = limits[bucket * Latency::kParts];
    const auto upper = bucket + 1 < Latency::kBounds.size()
                           ? Latency::kBounds[bucket + 1]
                           : 10 * limits[(bucket + 1 - kBoundsPerDecade) * Latency::kParts];
    const auto parts = static_cast<std::int64_t>(i - bucket * Latency::kParts);
    limits[i] = lower + (upper - lower) * parts / static_cast<std::int64_t>(Latency::kParts);
  }
  return limits;
}();
static_assert(kPartLimits.back() == 2'500'000'000);

}  // namespace

std::int64_t Latency::upper_limit(std::size_t part) { return kPartLimits.at(part); }

void Latency::end_turn(Instant now) {
  for (const auto& group : open_) {
    add(now - group.arrived, group.requests);
  }
  open_.clear();
}

void Latency::add(Duration duration, std::uint64_t count) {
  const auto bucket =
      std::lower_bound(kPartLimits.begin(), kPartLimits.end() - 1, microseconds(duration)) -
      kPartLimits.begin();
  buckets_[static_cast<std::size_t>(bucket)] += count;
  sum_ += duration * static_cast<Duration::rep>(count);
}

status::Histogram Latency::histogram() const {
  status::Histogram result;
  result.buckets.reserve(kBounds.size());
  for (std::size_t i = 0; i < buckets_.size(); ++i) {
    result.count += buckets_[i];
    if (i % kParts == 0 && i / kParts < kBounds.size()) {
      result.buckets.push_back({kPartLimits[i], result.count});
    }
  }
  result.sum_usec = microseconds(sum_);
  return result;
}

}  // namespace kvorum::node
