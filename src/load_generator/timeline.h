// Latency over the time of a run. It shows when a stall happened and whether it repeats, which the
// percentiles of a whole run cannot.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/time.h"
#include "load_generator/histogram.h"

namespace kvorum::load {

// One histogram for each interval, with percentiles that are at most 3.2 % too high.
class Timeline {
 public:
  // A run that needs more intervals doubles their length.
  static constexpr std::size_t kMaxIntervals = 1200;

  // Counts a request in the interval in which it was scheduled, `offset` after the start of the
  // run. A negative offset counts as 0.
  void record(Duration offset, std::uint64_t latency_ns);
  void merge(const Timeline& other);

  Duration interval() const { return interval_; }
  // Ends with the last interval that has a request.
  const std::vector<Histogram>& intervals() const { return intervals_; }

 private:
  static constexpr unsigned kStepBits = 5;  // 10 KB for each interval

  Histogram& at(Duration offset);
  void double_interval();

  Duration interval_ = 100ms;
  std::vector<Histogram> intervals_;
};

}  // namespace kvorum::load
