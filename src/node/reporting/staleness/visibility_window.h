// The recent samples of how long a write took to become visible.
#pragma once

#include <cstddef>
#include <deque>

#include "base/time.h"
#include "node/reporting/staleness/probe.h"

namespace kvorum::node {

class VisibilityWindow {
 public:
  static constexpr Duration kLength = 30s;
  static constexpr std::size_t kMaxSamples = 256;

  void add(Duration delay, Instant now);
  Visibility summarize(Instant now) const;

 private:
  struct Sample {
    Instant at;
    Duration delay;
  };

  std::deque<Sample> samples_;
  Visibility totals_;
};

}  // namespace kvorum::node
