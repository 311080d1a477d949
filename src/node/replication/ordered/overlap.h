// Decides when a partition may start another run of writes or another ReadIndex round while earlier
// ones are in flight. On a LAN, one at a time makes the largest batches. Over a long
// link, a request would then wait for the round trip of another before its own.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/time.h"

namespace kvorum::node {

class Overlap {
 public:
  static constexpr int kMaxInFlight = 16;
  static constexpr Duration kMinInterval = 5ms;
  static constexpr Duration kMinDistance = 2ms;

  // Numbers must rise. `distance` is the longest round trip to a voter.
  void on_started(std::uint64_t number, Instant now, Duration distance);
  // All up to this number have finished. Returns how long the newest of them took.
  Duration on_finished(std::uint64_t number, Instant now);

  // When the next may start. Instant::max(): not before one has finished.
  Instant next_start() const { return next_start_; }
  // Smoothed; empty until the first has finished.
  std::optional<Duration> usual_duration() const { return usual_; }

 private:
  struct Started {
    std::uint64_t number = 0;
    Instant at;
  };

  void plan();

  std::vector<Started> in_flight_;
  std::optional<Duration> usual_;
  Duration distance_{};
  Instant next_start_ = Instant::min();
};

}  // namespace kvorum::node
