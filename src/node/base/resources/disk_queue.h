// The writes that the disk has not completed: how much memory they hold, and how long the oldest
// has waited (docs/internals/stalled-disks.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "base/time.h"
#include "store/store.h"

namespace kvorum::node {

class DiskQueue {
 public:
  static constexpr Duration kOverdueAfter = 2s;
  static constexpr Duration kStalledAfter = 5s;
  // These two apply at the limit, which a burst can reach on a healthy disk too.
  static constexpr Duration kBackedUpAfter = 200ms;
  static constexpr Duration kBlockedAfter = 1s;

  DiskQueue(std::size_t limit, Instant now) : limit_(limit), ticked_at_(now) {}

  void on_submitted(std::uint64_t ticket, const store::Batch& batch);
  void on_written(std::uint64_t ticket);
  // The disk has said that it is full. Writes that wait for space are no stall.
  void on_full() { full_at_ = watched_; }
  // Every 100 ms.
  void tick(Instant now);

  // Of log entries and leaderless journals. Checkpoints and snapshots have their own limits.
  std::size_t bytes() const { return bytes_; }
  bool is_at_limit() const { return bytes_ >= limit_; }
  bool is_backed_up() const { return is_at_limit() && oldest_wait() >= kBackedUpAfter; }
  bool is_overdue() const { return is_blocked() || oldest_wait() >= kOverdueAfter; }
  bool is_stalled() const { return is_stalled_; }
  // Whether the node cannot expect to store anything soon.
  bool is_blocked() const {
    return is_stalled_ || (is_at_limit() && oldest_wait() >= kBlockedAfter);
  }
  // Since the last synced write was submitted, or 0 while any write waits.
  Duration idle_time() const { return writes_.empty() ? watched_ - synced_at_ : Duration(); }

 private:
  struct Write {
    std::uint64_t ticket = 0;
    std::size_t bytes = 0;
    Duration submitted_at{};
  };

  Duration oldest_wait() const {
    return writes_.empty() ? Duration() : watched_ - writes_.front().submitted_at;
  }

  std::size_t limit_;
  std::deque<Write> writes_;
  std::size_t bytes_ = 0;
  Instant ticked_at_;
  // The clock of all waits. It omits the time in which the process itself stood still.
  Duration watched_{};
  Duration full_at_{};
  Duration synced_at_{};
  bool is_stalled_ = false;
};

}  // namespace kvorum::node
