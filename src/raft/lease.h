// The constants of leader leases (thesis, 6.4.1). They are part of the protocol: a leader relies on
// what other nodes promise, whatever their configuration.
#pragma once

#include "base/time.h"

namespace kvorum::raft {

// A voter that echoes a heartbeat's send time neither votes nor stands for this long.
inline constexpr Duration kLeasePromise = 250ms;
// A lease ends this long after the heartbeat was sent.
inline constexpr Duration kLeaseDuration = 160ms;
// Leases are safe while every clock's rate is within this many percent of real time.
inline constexpr int kMaxDriftPercent = 20;

static_assert(kLeaseDuration * (100 + kMaxDriftPercent) < kLeasePromise * (100 - kMaxDriftPercent),
              "a lease on the slowest clock ends before a promise on the fastest");

}  // namespace kvorum::raft
