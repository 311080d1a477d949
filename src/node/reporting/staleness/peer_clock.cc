#include "node/reporting/staleness/peer_clock.h"

#include <algorithm>

namespace kvorum::node {
namespace {

// The most that two clocks are assumed to drift apart in that time: 100 ppm.
Duration max_drift(Duration elapsed) { return elapsed / 10'000; }

}  // namespace

Duration PeerClock::add(const RoundTrip& trip) {
  const auto earliest = trip.sent - trip.peer_received;
  const auto latest = trip.received - trip.peer_sent;
  const auto round_trip = std::max(latest - earliest, Duration());
  const auto error = round_trip / 2 + max_drift(trip.received - trip.sent);
  const auto middle = latest - round_trip / 2;
  const bool keeps_estimate = round_trip_ && std::chrono::abs(peer_epoch_ - middle) <= error &&
                              error_ + max_drift(trip.received - measured_at_) < error;
  round_trip_ = round_trip;
  if (!keeps_estimate) {
    peer_epoch_ = middle;
    error_ = error;
    measured_at_ = trip.received;
  }
  return round_trip;
}

std::optional<Instant> PeerClock::to_local(Duration peer_time) const {
  return round_trip_ ? std::optional(peer_epoch_ + peer_time) : std::nullopt;
}

}  // namespace kvorum::node
