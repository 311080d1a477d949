#include "dynamo/records/clock.h"

#include <algorithm>

#include "base/mutant.h"
#include "dynamo/limits.h"
#include "dynamo/self.h"

namespace kvorum::dynamo {

Clock::Clock(const Self& self, const Bounds& bounds)
    : self_(self),
      // At least 1, so that `known` can say who we are before the first write.
      counter_(KVORUM_MUTANT(kReuseCounters) ? 1 : std::max<std::uint64_t>(bounds.counter, 2) - 1),
      earlier_(counter_),
      last_dot_(counter_),
      latest_(bounds.stamp),
      floor_(bounds.stamp),
      floor_until_(self.now.mono + kStampAheadMs * 1ms),
      own_clock_from_(self.now.mono + std::min(kClusterTimeWait, self.options.request_timeout / 2)),
      durable_(bounds),
      asked_for_(bounds) {
  rewind();
}

void Clock::rewind() {
  const auto limit_ms = kStampAheadMs + self_.options.max_clock_skew_ms;
  if (latest_.wall() - self_.now.wall > limit_ms) {
    latest_ = HybridTime::at(self_.now.wall);
    ++rewinds_;
  }
  const auto clock = std::max(latest_.wall(), self_.now.wall);
  if (asked_for_.stamp.wall() - clock > limit_ms) {
    asked_for_.stamp = HybridTime::at(clock + kStampAheadMs / 4);  // next_bounds() replaces it
    durable_.stamp = std::min(durable_.stamp, asked_for_.stamp);
    used_ = true;
  }
}

// Confirmed deadlines are not stored. Each was reached by some node's clock before this start, so
// it is at most the clock skew ahead of the time that this node learns.
void Clock::on_cluster_time() {
  if (!KVORUM_MUTANT(kForgetExpiry)) {
    doubt_until_ = self_.now.mono + self_.options.max_clock_skew_ms * 1ms;
  }
}

WallMs Clock::reached_by_all() const {
  return self_.now.wall + -(self_.options.max_clock_skew_ms + error_ms_);
}

TimeRange Clock::range() const {
  if (self_.clock_source == ClockSource::kOwn) {
    return {};
  }
  const auto [mono, wall] = self_.now;
  return {wall, mono < doubt_until_ ? wall + (doubt_until_ - mono) / 1ms : wall};
}

// A bound from before a rewind is about to be replaced on the disk.
void Clock::persisted(const Bounds& bounds) {
  durable_ = {bounds.counter, std::min(bounds.stamp, asked_for_.stamp)};
}

bool Clock::waits_for_cluster_time() const {
  return self_.clock_source == ClockSource::kOwn && self_.now.mono < own_clock_from_;
}

// Stamps ahead of time would shadow other nodes' later writes, so what an earlier life may have
// issued is waited for. But only for as long as that takes if its clock was right.
bool Clock::passed_floor() const {
  return self_.now.wall >= floor_.wall() || self_.now.mono >= floor_until_;
}

// After a crash, latest_ is the bound on disk, which is seconds ahead. A session would take it to
// another node, and its write there would win over later ones.
HybridTime Clock::latest() const {
  return passed_floor() ? latest_ : std::max(merged_, HybridTime::at(self_.now.wall));
}

bool Clock::can_stamp() const {
  return counter_ + 1 < durable_.counter && next() < durable_.stamp && passed_floor() &&
         !waits_for_cluster_time();
}

HybridTime Clock::next() const {
  return std::max(HybridTime{latest_.packed + 1}, HybridTime::at(self_.now.wall));
}

void Clock::stamp(Sibling& fresh, const Row& row, HybridTime after) {
  HybridTime stamp = next();
  if (!KVORUM_MUTANT(kStampBySelf)) {
    stamp = std::max(stamp, HybridTime{after.packed + 1});
  }
  for (const Sibling& sibling : row.siblings) {
    stamp = std::max(stamp, HybridTime{sibling.stamp.packed + 1});
  }
  last_dot_ = number_write();
  fresh.dot = {self_.id, last_dot_};
  fresh.stamp = stamp;
  latest_ = next();
  note(stamp);
}

std::uint64_t Clock::number_write() {
  used_ = true;
  return ++counter_;
}

// One stamp from the far future must not drag all of ours along: it stays its key's own, and later
// writes of that key are stamped right behind it.
void Clock::note(HybridTime stamp) {
  if (stamp.wall() - self_.now.wall <= self_.options.max_clock_skew_ms) {
    latest_ = std::max(latest_, stamp);
    merged_ = std::max(merged_, stamp);
  }
}

void Clock::note(const Row& row) {
  for (const Sibling& sibling : row.siblings) {
    note(sibling.stamp);
  }
}

// When half of what the last ones allow is used up. Before an orderly stop they are taken back to
// what was issued, so that the next life need not wait, and stay there. Before the earlier lives'
// stamps have passed none is issued, and no bound raised: else each of several quick restarts would
// make the next one wait longer.
std::optional<Bounds> Clock::next_bounds(bool waits) {
  if (self_.flushing) {
    asked_for_ = durable_ = {counter_ + 1, HybridTime{latest_.packed + 1}};
    return asked_for_;
  }
  const auto clock = std::max(latest_.wall(), self_.now.wall);
  const bool counters = asked_for_.counter < counter_ + kCounterAhead / 2;
  // A node at rest asks for nothing.
  const bool passed = passed_floor();
  const bool stamps =
      passed && (used_ || waits) && asked_for_.stamp.wall() - clock < kStampAheadMs / 2;
  if (self_.flushed || (!counters && !stamps)) {
    return std::nullopt;
  }
  used_ = false;
  asked_for_.counter = std::max(asked_for_.counter, counter_ + kCounterAhead);
  if (passed) {
    asked_for_.stamp = std::max(asked_for_.stamp, HybridTime::at(clock + kStampAheadMs));
  }
  return asked_for_;
}

Instant Clock::wake_at() const {
  if (passed_floor()) {
    return waits_for_cluster_time() ? own_clock_from_ : Instant::max();
  }
  const auto early = std::min(floor_.wall() - self_.now.wall, kStampAheadMs);
  return std::min(self_.now.mono + early * 1ms, floor_until_);
}

}  // namespace kvorum::dynamo
