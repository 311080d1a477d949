#include "load_generator/timeline.h"

#include <algorithm>
#include <utility>

namespace kvorum::load {

void Timeline::record(Duration offset, std::uint64_t latency_ns) {
  at(std::max(offset, Duration())).record(latency_ns);
}

void Timeline::merge(const Timeline& other) {
  while (interval_ < other.interval_) {
    double_interval();
  }
  Duration offset{};
  for (const auto& latency : other.intervals_) {
    at(offset).merge(latency);
    offset += other.interval_;
  }
}

Histogram& Timeline::at(Duration offset) {
  auto index = static_cast<std::size_t>(offset / interval_);
  for (; index >= kMaxIntervals; index /= 2) {
    double_interval();
  }
  while (intervals_.size() <= index) {
    intervals_.emplace_back(kStepBits);
  }
  return intervals_[index];
}

void Timeline::double_interval() {
  std::vector<Histogram> pairs;
  for (std::size_t i = 0; i < intervals_.size(); ++i) {
    if (i % 2 == 0) {
      pairs.push_back(std::move(intervals_[i]));
    } else {
      pairs.back().merge(intervals_[i]);
    }
  }
  intervals_ = std::move(pairs);
  interval_ *= 2;
}

}  // namespace kvorum::load
