// Keeps a leader's log time plus its ClockOffset at the system time of a majority. It logs a new
// offset for a difference of over a second, and steers the log clock for a smaller one.
#pragma once

#include <cstdint>
#include <optional>

#include "base/time.h"

namespace kvorum::node {

class ClockKeeper {
 public:
  static constexpr std::int64_t kMaxSteeredMs = 1'000;
  // A backlog of messages makes the peers' clocks look late, but not for this long.
  static constexpr Duration kConfirmation = 3s;

  struct Readings {
    Instant now;
    WallMs log_time;
    WallMs majority;  // its system time
    WallMs own;       // this node's system time
    WallMs cluster;   // the system time by group 0's log time and offset
  };

  // Whether steering is enough. If not, call on_difference().
  bool agrees(WallMs of_partition, WallMs majority) {
    wanted_.reset();
    if (!is_near(of_partition, majority)) {
      return false;
    }
    differs_since_.reset();
    return true;
  }
  void on_difference(const Readings& time) {
    differs_since_ = differs_since_.value_or(time.now);
    if (is_near(time.own, time.majority) || is_near(time.cluster, time.majority) ||
        time.now - *differs_since_ >= kConfirmation) {
      wanted_ = time.majority - time.log_time;
    }
  }
  // The offset that should be logged.
  std::optional<std::int64_t> wanted_ms() const { return wanted_; }

 private:
  static bool is_near(WallMs a, WallMs b) {
    return a <= b + kMaxSteeredMs && a >= b + -kMaxSteeredMs;
  }

  std::optional<Instant> differs_since_;
  std::optional<std::int64_t> wanted_;
};

}  // namespace kvorum::node
