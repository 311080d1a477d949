// Decides whether a ReadIndex round goes to all voters. In a rapid series of rounds, it goes only
// to those that confirmed the last one, and to the others if these are late. A round always needs
// the answers of a majority, so this affects only its cost and its duration.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/time.h"

namespace kvorum::raft {

class ReadFanout {
 public:
  // The longest gap within a series, and the longest wait before the other voters are asked.
  static constexpr Duration kTimeout = 3ms;
  static constexpr std::uint64_t kFullRounds = 16;  // at the start of a series

  void on_opened(Instant now) {
    rounds_ = now < series_ends_at_ ? rounds_ + 1 : 1;
    series_ends_at_ = now + kTimeout;
    deadline_ = asks_all() ? Instant::max() : std::min(deadline_, series_ends_at_);
  }
  void on_confirmed(bool has_more_rounds, Instant now) {
    deadline_ = has_more_rounds && !asks_all() ? now + kTimeout : Instant::max();
  }
  // Returns whether the newest round must be repeated, for all voters.
  bool expire(Instant now) {
    if (now < deadline_) {
      return false;
    }
    *this = {};
    return true;
  }

  bool asks_all() const { return rounds_ <= kFullRounds; }
  Instant deadline() const { return deadline_; }

 private:
  std::uint64_t rounds_ = 0;  // of this series
  Instant series_ends_at_ = Instant::min();
  Instant deadline_ = Instant::max();
};

}  // namespace kvorum::raft
