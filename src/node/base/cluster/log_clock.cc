#include "node/base/cluster/log_clock.h"

#include <algorithm>

#include "base/mutant.h"
#include "node/base/cluster/wall_clocks.h"

namespace kvorum::node {
namespace {

constexpr int kSteerPart = 20;       // of the time that passes: 5 %
constexpr Duration kTolerance = 2s;  // smaller differences count as message delays

}  // namespace

LogClock::LogClock(WallMs last, Instant now) : at_(now), time_(since_epoch(last)) {}

WallMs LogClock::at(Instant now) const {
  const auto passed = std::max(now - at_, Duration());
  return WallMs((time_ + passed - std::clamp(ahead_, -passed / part_, passed / part_)) / 1ms);
}

void LogClock::move_to(Instant now) {
  const auto passed = std::max(now - at_, Duration());
  const auto back = std::clamp(ahead_, -passed / part_, passed / part_);
  at_ += passed;
  time_ += passed - back;
  ahead_ -= back;
}

void LogClock::reach(WallMs stamp, Instant now) {
  if (stamp > at(now)) {
    move_to(now);
    time_ = since_epoch(stamp);
    ahead_ = estimated_ = {};
  }
}

// A message was sent after the last one that agreed, and a backlog of old ones is soon processed.
bool LogClock::is_delay(Duration difference, Instant now) const {
  return difference <= kTolerance || (difference <= kTolerance + (now - agreed_at_) &&
                                      now - differs_since_.value_or(now) < kTolerance);
}

void LogClock::follow(WallMs reading, Instant now, Duration heartbeat) {
  move_to(now);
  const auto theirs = since_epoch(reading);
  if (!runs_ || theirs > time_ || !is_delay(time_ - theirs, now)) {
    time_ = theirs;
  }
  if (time_ - theirs <= kTolerance) {
    agreed_at_ = now;
    differs_since_.reset();
  } else if (!differs_since_) {
    differs_since_ = now;
  }
  ahead_ = std::min(time_ - theirs, heartbeat);
  part_ = 1;
  runs_ = true;
}

void LogClock::jump(std::optional<WallMs> wall, Instant now) {
  if (runs_ || !wall) {
    return;
  }
  move_to(now);
  const auto change = since_epoch(*wall) - time_;
  if (change > Duration() || change < -kTolerance) {
    const auto step = std::max(change, -estimated_);
    time_ += step;
    estimated_ += step;
  }
  jumped_ = true;
}

void LogClock::steer(std::optional<WallMs> wall, Instant now) {
  move_to(now);
  ahead_ = wall ? time_ - since_epoch(*wall) : Duration();
  part_ = kSteerPart;
  agreed_at_ = now;
  differs_since_.reset();
  runs_ = true;
  if (KVORUM_MUTANT(kSteerAtOnce) && wall) {
    time_ = std::max(time_, since_epoch(*wall));
  }
}

}  // namespace kvorum::node
