#include "node/stats/latency.h"

#include <fmt/format.h>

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
    const auto waited = now - group.arrived;
    const auto bucket =
        std::lower_bound(kBounds.begin(), kBounds.end(), microseconds(waited)) - kBounds.begin();
    buckets_[static_cast<std::size_t>(bucket)] += group.requests;
    sum_ += waited * static_cast<Duration::rep>(group.requests);
  }
  open_.clear();
}

std::string Latency::text() const {
  std::string text;
  std::uint64_t within = 0;
  for (std::size_t i = 0; i < kBounds.size(); ++i) {
    within += buckets_[i];
    text += fmt::format("{}={},", kBounds[i], within);
  }
  return text + fmt::format("inf={},sum={}", within + buckets_.back(), microseconds(sum_));
}

}  // namespace kvorum::node
