// Estimates of the peers' wall clocks, measured against this node's monotonic clock.
//
// A reading in a message is a lower limit of the sender's clock, and the round trip says how much
// higher the clock can be. Nothing can tell where in that interval it is, except this node's own
// wall clock: if both clocks are right, they agree. So an estimate is off by at most the round
// trip, and by at most the difference between the two wall clocks.
//
// Invariant: while a peer's clock runs steadily, it lies within that peer's interval.
#pragma once

#include <boost/container/flat_map.hpp>
#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/time.h"

namespace kvorum::node {

class WallClocks {
 public:
  struct Age {
    std::int64_t estimate_ms = 0;
    std::int64_t limit_ms = 0;
    // Older than the shortest round trip: it was queued, or its sender's clock has stepped back.
    bool is_stale = false;
    // Until the first round trip, a reading that was queued cannot be told from a wrong clock.
    bool is_measured = false;
  };

  // `assumed_round_trip` stands in until a peer's first round trip is measured.
  WallClocks(NodeId self, Duration assumed_round_trip)
      : self_(self), assumed_round_trip_(assumed_round_trip) {}

  // For each turn of the event loop, to notice pauses of this process.
  void on_turn(Instant now);
  // The peer may have restarted with another clock, so the next round trip begins a new interval.
  void on_handshake(NodeId node, WallMs wall, Instant now);
  void on_reading(NodeId node, WallMs wall, Instant now);
  void on_round_trip(NodeId node, Duration round_trip, Instant now);
  void keep_only(const std::vector<NodeId>& nodes);

  // Of a reading that on_reading() has received.
  Age age(NodeId node, WallMs wall, Now now) const;
  // The latest time that a majority of these nodes' clocks has reached: of three clocks the middle
  // one. Empty if fewer are known.
  std::optional<WallMs> of_most(const std::vector<NodeId>& nodes, Now now) const;
  // Whether the clocks of a majority of these nodes are within `tolerance` of each other. If so,
  // of_most() is one of them.
  bool majority_agrees(const std::vector<NodeId>& nodes, Duration tolerance, Now now) const;
  // The longest of the latest round trips to all peers.
  Duration longest_round_trip() const;

 private:
  // Times are offsets from this node's monotonic clock.
  struct Interval {
    Duration lowest = Duration::min();
    Duration width = Duration::max();

    void tighten(const Interval& other);
    bool overlaps(const Interval& other) const;
  };
  struct Peer {
    Interval previous;  // of the period before `current`
    Interval current;
    Instant period_began;
    std::optional<Duration> newest;  // the highest reading since the last round trip
    std::optional<Duration> round_trip;
    Duration handshake_delay{};  // the pause of this process that the handshake may have spanned
    bool has_reconnected = false;
    Interval baseline;  // the tightest of many periods
    int baseline_periods = 0;

    void begin_period(Instant now);
  };

  Interval recent_interval(const Peer& peer) const;
  Interval interval(const Peer& peer) const;
  // Returns the time since the Unix epoch.
  Duration estimate(const Peer& peer, Now now) const;
  // Of those nodes whose clocks are known, the latest first.
  boost::container::small_vector<Duration, 8> estimates(const std::vector<NodeId>& nodes,
                                                        Now now) const;

  NodeId self_;
  Duration assumed_round_trip_;
  std::optional<Instant> last_turn_;
  Duration last_pause_{};
  Instant resumed_at_;
  boost::container::flat_map<NodeId, Peer> peers_;  // those with a reading
};

// Clocks beyond what a Duration holds, which no working one is, count as at its end.
Duration since_epoch(WallMs time);

}  // namespace kvorum::node
