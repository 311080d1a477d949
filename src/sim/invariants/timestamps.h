// The later write wins: a leaderless write has a higher timestamp than every write that was
// acknowledged more than error_limit_ms() before it was sent, on whichever key and node. The
// timestamp is also that close to the true time of the request.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "dynamo/core.h"
#include "sim/engine/clock.h"

namespace kvorum::sim {

class Timestamps {
 public:
  using Fail = std::function<void(const char* invariant, const std::string& why)>;

  explicit Timestamps(Fail fail) : fail_(std::move(fail)) {}

  // For each iteration of a node, with its wall clock.
  void on_wall_clock(WallMs wall, Instant now);
  void on_acknowledged(NodeId node, HybridTime stamp, Instant sent, Instant now);

  // How far the times of two nodes may differ. It grows with the errors of the wall clocks so far,
  // and not with any delay.
  std::int64_t error_limit_ms() const;
  // What a correct wall clock reads.
  static WallMs true_time(Instant now) {
    return WallMs(Clock::kEpochMs + now.time_since_epoch() / 1ms);
  }
  // The writes that were compared with an earlier one, within a limit of a few milliseconds.
  std::uint64_t closely_checked() const { return closely_checked_; }

 private:
  struct Write {
    Instant acknowledged;
    HybridTime stamp;
    NodeId node;
  };

  Fail fail_;
  std::int64_t most_behind_ms_ = 0;
  std::int64_t most_ahead_ms_ = 0;
  std::vector<Write> highest_;  // each has a later time and a higher timestamp than the one before
  std::uint64_t closely_checked_ = 0;
};

}  // namespace kvorum::sim
