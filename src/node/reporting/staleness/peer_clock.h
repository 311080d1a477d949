// Converts times on a peer's monotonic clock to this node's, from round trips as NTP does.
//
// A round trip limits the offset between the clocks to an interval as long as the trip. The
// estimate is the middle of the shortest recent interval, so its error is at most half of the
// current round trip. A delay that later affects only one direction is attributed to that one.
#pragma once

#include <optional>

#include "base/time.h"

namespace kvorum::node {

class PeerClock {
 public:
  // A message of this node and a later one of the peer.
  struct RoundTrip {
    Instant sent;
    Duration peer_received;
    Duration peer_sent;
    Instant received;
  };

  // Returns its duration, without the time between the peer's receipt and its message.
  Duration add(const RoundTrip& trip);
  // Both are empty before the first round trip.
  std::optional<Instant> to_local(Duration peer_time) const;
  std::optional<Duration> round_trip() const { return round_trip_; }

 private:
  std::optional<Duration> round_trip_;
  Instant peer_epoch_;  // the local time at which the peer's clock was zero
  Duration error_{};    // of peer_epoch_, as of measured_at_
  Instant measured_at_;
};

}  // namespace kvorum::node
