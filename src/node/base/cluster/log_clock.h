// Log time: the clock that the deadlines of a partition are judged by.
//
// It runs on from the last stamp by the leader's monotonic clock. Followers track it, and a new
// leader continues it. The voters' wall clocks only steer it: a step of one of them, or of all,
// moves no deadline (a ClockOffset absorbs it), except within a round trip on the followers of
// group 0 (ClusterClock::follow). Only where nobody is left who knows it does it jump, forward, to
// what most wall clocks say.
#pragma once

#include <optional>

#include "base/time.h"

namespace kvorum::node {

class LogClock {
 public:
  LogClock() = default;
  // `last`: the newest stamp on this node's disk.
  LogClock(WallMs last, Instant now);

  WallMs at(Instant now) const;
  // Before it runs: the last stamp plus the time since the start, without any estimate.
  WallMs reached(Instant now) const { return at(now) + -(estimated_ / 1ms); }
  // Not after a start, until somebody who knows log time was heard, or this node leads.
  bool runs() const { return runs_; }
  // Whether it is at least what most wall clocks say.
  bool known() const { return runs_ || jumped_; }

  // A stamp in the log: it is never earlier than that.
  void reach(WallMs stamp, Instant now);
  // What the leader's clock read a moment ago; before this one runs, anybody's that does. A lower
  // reading may only be late, so the clock stands still for at most one `heartbeat`. It goes back
  // only if no delay explains the difference: the leader then continues another log time.
  void follow(WallMs reading, Instant now, Duration heartbeat);
  // Before it runs: to the best estimate of log time, but not below the last stamp. A much lower
  // estimate replaces an earlier one; a slightly lower one may only be late.
  void jump(std::optional<WallMs> wall, Instant now);
  // This node leads: it runs, up to 5 % faster or slower, towards what most wall clocks say.
  void steer(std::optional<WallMs> wall, Instant now);

 private:
  void move_to(Instant now);
  bool is_delay(Duration difference, Instant now) const;

  Instant at_;
  Duration time_{};       // at at_, since the Unix epoch
  Duration ahead_{};      // to be given back while time passes; negative: to be made up for
  int part_ = 1;          // of the time that passes, for that
  Duration estimated_{};  // the part of time_ that only jump() has added
  Instant agreed_at_;     // the last time that it was close to the leader's clock
  std::optional<Instant> differs_since_;  // the first reading after that
  bool runs_ = false;
  bool jumped_ = false;
};

}  // namespace kvorum::node
