// A clock that can be made to run slower than its source, for fault injection. It never jumps.
#pragma once

#include <cstdint>

#include "base/time.h"

namespace kvorum {

class ScaledClock {
 public:
  static constexpr std::uint32_t kFullRate = 100;  // percent

  Instant at(Instant source) const {
    const auto elapsed = source - source_start_;
    return start_ + (rate_ == kFullRate ? elapsed : elapsed / kFullRate * rate_);
  }
  // A time of the source at which this clock has just reached `time`, at its present rate.
  Instant source_time(Instant time) const {
    const auto elapsed = time - start_;
    return source_start_ +
           (rate_ == kFullRate ? elapsed : (elapsed / rate_ + Duration(1)) * kFullRate);
  }
  // `percent` must be above 0.
  void set_rate(std::uint32_t percent, Instant source) {
    start_ = at(source);
    source_start_ = source;
    rate_ = percent;
  }

 private:
  Instant start_;
  Instant source_start_;
  std::int64_t rate_ = kFullRate;
};

}  // namespace kvorum
