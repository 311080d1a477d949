// Counters and stamps: a hybrid logical clock (Kulkarni et al., OPODIS 2014), and bounds on disk
// below which both are issued.
#pragma once

#include <cstdint>
#include <optional>

#include "dynamo/core.h"

namespace kvorum::dynamo {

struct Self;

class Clock {
 public:
  Clock(const Self& self, const Bounds& bounds);

  std::uint64_t counter() const { return counter_; }    // the last one issued
  std::uint64_t earlier() const { return earlier_; }    // the last one issued before this life
  std::uint64_t last_dot() const { return last_dot_; }  // the last one that is a version's
  HybridTime latest() const;                            // the last stamp issued or merged

  // Whether a write can go on. Else bounds on disk are waited for, or time: until wake_at().
  bool can_stamp() const;
  // Makes a sibling the next version of its row, later than all of that, and than `after`.
  void stamp(Sibling& fresh, const Row& row, HybridTime after);
  std::uint64_t number_write();                          // that another node will stamp
  std::uint64_t number_message() { return ++counter_; }  // nobody need stay awake for it
  void note(HybridTime stamp);
  void note(const Row& row);
  // Forgets a timestamp or bound that is far ahead of the time: it came from a wrong clock, and
  // would let this node's writes win over later ones until the time has caught up.
  void rewind();
  std::uint64_t rewinds() const { return rewinds_; }  // that lowered latest()

  TimeRange range() const;
  void on_cluster_time();  // this node has learned it, after its start
  void set_error(std::int64_t error_ms) { error_ms_ = error_ms; }
  // A time that every replica has reached, so that what expired before it may be purged.
  WallMs reached_by_all() const;

  // What must be on disk next, if anything; `waits`: writes do.
  std::optional<Bounds> next_bounds(bool waits);
  void persisted(const Bounds& bounds);
  Instant wake_at() const;

 private:
  bool passed_floor() const;
  bool waits_for_cluster_time() const;
  HybridTime next() const;

  const Self& self_;
  std::uint64_t counter_;
  const std::uint64_t earlier_;
  std::uint64_t last_dot_;
  HybridTime latest_;
  HybridTime merged_ = {};     // since the start
  const HybridTime floor_;     // earlier lives may have issued up to here
  const Instant floor_until_;  // ... which is waited for no longer than this
  const Instant own_clock_from_;
  Instant doubt_until_;  // the time may be behind a deadline that an earlier life has confirmed
  Bounds durable_;
  Bounds asked_for_;
  bool used_ = true;  // since they were asked for
  std::uint64_t rewinds_ = 0;
  std::int64_t error_ms_ = 0;  // Core::set_clock_error()
};

}  // namespace kvorum::dynamo
