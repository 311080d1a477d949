// Measures the longest iteration of the event loop, from its first input until its output is sent.
#pragma once

#include <algorithm>
#include <optional>
#include <utility>

#include "base/time.h"

namespace kvorum::net {

class IterationMeter {
 public:
  // Reading the CPU time takes a system call, so the result for it is only this precise.
  static constexpr Duration kCpuSampleInterval = 1ms;

  // Does nothing during an iteration.
  void begin(Instant now) { began_ = began_.value_or(now); }
  // `cpu_time` returns the total of the thread.
  template <class CpuTime>
  void end(Instant now, const CpuTime& cpu_time) {
    const auto elapsed = now - std::exchange(began_, std::nullopt).value_or(now);
    longest_ = std::max(longest_, elapsed);
    if (now >= next_sample_) {
      next_sample_ = now + kCpuSampleInterval;
      const Duration total = cpu_time();
      const auto used = total - std::exchange(sampled_cpu_, total);
      longest_cpu_ = std::max(longest_cpu_, std::min(used, elapsed));
    }
  }
  void reset() { longest_ = longest_cpu_ = {}; }

  Duration longest() const { return longest_; }
  // Without the time in which the thread did not run.
  Duration longest_cpu() const { return longest_cpu_; }

 private:
  std::optional<Instant> began_;
  Instant next_sample_ = Instant::min();
  Duration sampled_cpu_{};
  Duration longest_{};
  Duration longest_cpu_{};
};

}  // namespace kvorum::net
