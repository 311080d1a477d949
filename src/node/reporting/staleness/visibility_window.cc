#include "node/reporting/staleness/visibility_window.h"

#include <algorithm>
#include <vector>

namespace kvorum::node {

void VisibilityWindow::add(Duration delay, Instant now) {
  ++totals_.count;
  totals_.sum += delay;
  samples_.push_back({now, delay});
  if (samples_.size() > kMaxSamples) {
    samples_.pop_front();
  }
}

Visibility VisibilityWindow::summarize(Instant now) const {
  std::vector<Duration> delays;
  for (auto at = samples_.rbegin(); at != samples_.rend() && now - at->at <= kLength; ++at) {
    delays.push_back(at->delay);
  }
  auto summary = totals_;
  if (delays.empty()) {
    return summary;
  }
  summary.recent = delays.size();
  summary.last = delays.front();
  const auto percentile = [&delays](std::size_t percent) {
    const auto rank = (delays.size() * percent + 99) / 100;
    const auto at = delays.begin() + static_cast<std::ptrdiff_t>(rank - 1);
    std::nth_element(delays.begin(), at, delays.end());
    return *at;
  };
  summary.p50 = percentile(50);
  summary.p99 = percentile(99);
  return summary;
}

}  // namespace kvorum::node
