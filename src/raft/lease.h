// Leader leases (thesis, 6.4.1): while a majority has promised not to elect another leader, this
// one knows the commit index without asking. The constants are part of the protocol: a leader
// relies on what other nodes promise, whatever their configuration.
#pragma once

#include "base/time.h"
#include "raft/raft.h"

namespace kvorum::raft {

// A voter that echoes a heartbeat's send time neither votes nor stands for this long.
inline constexpr Duration kLeasePromise = 250ms;
// A lease ends this long after the heartbeat was sent.
inline constexpr Duration kLeaseDuration = 160ms;
// Leases are safe while every clock's rate is within this many percent of real time.
inline constexpr int kMaxDriftPercent = 20;

static_assert(kLeaseDuration * (100 + kMaxDriftPercent) < kLeasePromise * (100 - kMaxDriftPercent),
              "a lease on the slowest clock ends before a promise on the fastest");

class Lease {
 public:
  Lease(const Options& options, Instant now);

  // The voter. It neither votes nor stands before this time, in any term.
  Instant promised_until() const { return promised_until_; }
  void promise(const Message& heartbeat, Message& reply, Instant now);

  // The leader.
  bool is_enabled() const { return is_enabled_; }
  // Instant::min() if the heartbeat's reply promises nothing.
  static Instant start_of_promise(const Message& reply, Instant now);
  // `start` is that of the newest promise that a majority has made.
  bool holds(Instant start, Instant now) const {
    return start > valid_after_ && start > now - kLeaseDuration;
  }
  void on_elected() { valid_after_ = Instant::min(); }
  void on_config_changed(Instant now);
  void on_transfer();

 private:
  bool is_enabled_;
  bool may_promise_;  // not with a short election timeout, because that would delay a failover
  Instant promised_until_;
  Instant valid_after_ = Instant::min();  // only later heartbeats start a lease
};

}  // namespace kvorum::raft
