#include "node/cluster/wall_clocks.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <functional>
#include <iterator>
#include <utility>

namespace kvorum::node {
namespace {

// An interval is the tightest of the last one or two periods, so a step back is forgotten by then.
constexpr Duration kIntervalPeriod = 1s;
constexpr int kMaxPeriodsKept = 30;
constexpr Duration kReadingResolution = 1ms;
constexpr Duration kMaxRoundTrip = 3600s;  // so that a peer's invalid probe causes no overflow

}  // namespace

Duration since_epoch(WallMs time) {
  constexpr std::int64_t kMost = Duration::max() / 1ms / 2;
  return std::clamp<std::int64_t>(time.value(), 0, kMost) * Duration(1ms);
}

// The fastest message was no slower than any other, so the shorter round trip also limits it.
void WallClocks::Interval::tighten(const Interval& other) {
  lowest = std::max(lowest, other.lowest);
  width = std::min(width, other.width);
}

void WallClocks::on_handshake(NodeId node, WallMs wall, Instant now) {
  auto& peer = peers_[node];
  peer.has_reconnected = true;
  peer.newest.reset();
  on_reading(node, wall, now);
}

void WallClocks::on_reading(NodeId node, WallMs wall, Instant now) {
  auto& newest = peers_[node].newest;
  newest = std::max(since_epoch(wall) - now.time_since_epoch(), newest.value_or(Duration::min()));
}

void WallClocks::on_round_trip(NodeId node, Duration round_trip, Instant now) {
  const auto found = peers_.find(node);
  if (found == peers_.end()) {
    return;
  }
  auto& peer = found->second;
  round_trip = std::min(round_trip, kMaxRoundTrip);
  const auto before = std::exchange(peer.round_trip, round_trip).value_or(round_trip);
  const auto reading = std::exchange(peer.newest, std::nullopt);
  if (!reading) {
    return;
  }
  // The link's delay may have changed between the two round trips that surround the reading.
  const Interval sample{*reading, std::max(before, round_trip)};
  if (std::exchange(peer.has_reconnected, false)) {
    peer.previous.tighten(peer.current);
    peer.begin_period(sample, now);
  } else if (now - peer.period_began >= kIntervalPeriod) {
    peer.begin_period(peer.current, now);
  }
  peer.current.tighten(sample);
}

// Congestion says nothing new about the clock, and would let a wrong clock pass for a delay. A much
// tighter interval is therefore kept for a while, unless `latest` contradicts it.
void WallClocks::Peer::begin_period(Interval latest, Instant now) {
  const bool keeps_previous =
      previous.width < latest.width / 2 - kReadingResolution &&
      latest.lowest <= previous.lowest + previous.width + kReadingResolution &&
      previous.lowest <= latest.lowest + latest.width && periods_kept < kMaxPeriodsKept;
  periods_kept = keeps_previous ? periods_kept + 1 : 0;
  previous = keeps_previous ? previous : latest;
  current = {};
  period_began = now;
}

void WallClocks::keep_only(const std::vector<NodeId>& nodes) {
  for (auto peer = peers_.begin(); peer != peers_.end();) {
    peer = std::ranges::count(nodes, peer->first) > 0 ? std::next(peer) : peers_.erase(peer);
  }
}

WallClocks::Interval WallClocks::interval(const Peer& peer) const {
  auto tightest = peer.previous;
  tightest.tighten(peer.current);
  tightest.lowest = std::max(tightest.lowest, peer.newest.value_or(Duration::min()));
  if (tightest.width == Duration::max()) {
    tightest.width = peer.round_trip.value_or(assumed_round_trip_);
  }
  tightest.width += kReadingResolution;
  return tightest;
}

// If this node's clock is outside the interval, the estimate moves as far into the interval, up to
// its middle. A slightly wrong clock therefore causes only a slight error, even on an asymmetric
// link.
Duration WallClocks::estimate(const Peer& peer, Now now) const {
  const auto [offset, width] = interval(peer);
  const auto lowest = now.mono.time_since_epoch() + offset;
  const auto highest = lowest + width;
  const auto own = since_epoch(now.wall);
  if (own >= lowest && own <= highest) {
    return own;
  }
  if (!peer.round_trip) {
    return lowest;  // the middle of an assumed interval would expire keys early
  }
  return own < lowest ? lowest + std::min(lowest - own, width / 2)
                      : highest - std::min(own - highest, width / 2);
}

WallClocks::Age WallClocks::age(NodeId node, WallMs wall, Now now) const {
  const auto found = peers_.find(node);
  if (found == peers_.end()) {
    return {};
  }
  const auto [offset, width] = interval(found->second);
  const auto sent = since_epoch(wall);
  const auto age = std::max(estimate(found->second, now) - sent, Duration());
  const auto limit = std::max(now.mono.time_since_epoch() + offset - sent + width, age);
  return {age / 1ms, limit / 1ms, age > width};
}

std::optional<WallMs> WallClocks::of_most(const std::vector<NodeId>& nodes, Now now) const {
  boost::container::small_vector<Duration, 8> known;
  for (const auto node : nodes) {
    if (node == self_) {
      known.push_back(since_epoch(now.wall));
    } else if (const auto found = peers_.find(node); found != peers_.end()) {
      known.push_back(estimate(found->second, now));
    }
  }
  const auto majority = nodes.size() / 2 + 1;
  if (known.size() < majority) {
    return std::nullopt;
  }
  const auto last = known.begin() + static_cast<std::ptrdiff_t>(majority - 1);
  std::nth_element(known.begin(), last, known.end(), std::greater<>());
  return WallMs(*last / 1ms);
}

Duration WallClocks::longest_round_trip() const {
  Duration longest{};
  for (const auto& [node, peer] : peers_) {
    longest = std::max(longest, peer.round_trip.value_or(assumed_round_trip_));
  }
  return longest;
}

}  // namespace kvorum::node
