// A node is silent while it copies or applies a large value. Election timeouts are extended by this
// grace period (docs/internals/raft.md).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/time.h"

namespace kvorum::raft {

class Grace {
 public:
  explicit Grace(Duration election_timeout) : limit_(3 * election_timeout) {}

  Duration for_bytes(std::size_t bytes) const {
    constexpr Duration kPerKilobyte = std::chrono::microseconds(100);
    const auto kilobytes = std::min<std::size_t>(bytes, UINT32_MAX) >> 10;
    return std::min(static_cast<Duration::rep>(kilobytes) * kPerKilobyte, limit_);
  }

  // For the announced writes, which may belong to other groups.
  Duration for_large_writes(Instant now) const { return now < until_ ? announced_ : Duration(); }

  void announce(std::size_t bytes, Instant now) {
    constexpr Duration kCopying = 5s;  // a checkpoint copies the value again after the reply
    if (for_bytes(bytes) < announced_ && now + kCopying / 2 <= until_) {
      return;  // a larger write covers this one
    }
    announced_ = for_bytes(bytes);
    until_ = now + kCopying;
  }

  // The election timer has been restarted, and includes this grace period.
  void start_timer(Duration grace) { in_timer_ = grace; }

  // How much the running timer must be extended to include this one.
  Duration extend_timer(Duration grace) {
    return grace > in_timer_ ? grace - std::exchange(in_timer_, grace) : Duration();
  }

 private:
  Duration limit_;
  Duration announced_{};
  Instant until_ = Instant::min();
  Duration in_timer_{};
};

}  // namespace kvorum::raft
