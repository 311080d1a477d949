#include "node/base/cluster/wall_clocks.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <functional>
#include <iterator>
#include <utility>

namespace kvorum::node {
namespace {

// An interval is the tightest of the last one or two periods, so a step back is forgotten by then.
constexpr Duration kIntervalPeriod = 1s;
constexpr int kMaxBaselinePeriods = 30;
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

bool WallClocks::Interval::overlaps(const Interval& other) const {
  return lowest <= other.lowest + other.width + kReadingResolution &&
         other.lowest <= lowest + width + kReadingResolution;
}

void WallClocks::on_turn(Instant now) {
  const auto gap = now - std::exchange(last_turn_, now).value_or(now);
  if (gap > assumed_round_trip_) {
    last_pause_ = gap;
    resumed_at_ = now;
  }
}

void WallClocks::on_handshake(NodeId node, WallMs wall, Instant now) {
  on_turn(now);
  auto& peer = peers_[node];
  peer.handshake_delay = now - resumed_at_ <= assumed_round_trip_ ? last_pause_ : Duration();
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
  const bool has_reconnected = std::exchange(peer.has_reconnected, false);
  if (has_reconnected || now - peer.period_began >= kIntervalPeriod) {
    peer.begin_period(now);
  }
  if (has_reconnected) {
    peer.previous = {};
  }
  // The link's delay may have changed between the two round trips that surround the reading.
  peer.current.tighten({*reading, std::max(before, round_trip)});
}

void WallClocks::Peer::begin_period(Instant now) {
  if (current.width <= baseline.width || !baseline.overlaps(current) ||
      ++baseline_periods > kMaxBaselinePeriods) {
    baseline = current;
    baseline_periods = 0;
  }
  previous = std::exchange(current, {});
  period_began = now;
}

void WallClocks::keep_only(const std::vector<NodeId>& nodes) {
  for (auto peer = peers_.begin(); peer != peers_.end();) {
    peer = std::ranges::count(nodes, peer->first) > 0 ? std::next(peer) : peers_.erase(peer);
  }
}

WallClocks::Interval WallClocks::recent_interval(const Peer& peer) const {
  auto recent = peer.previous;
  recent.tighten(peer.current);
  recent.lowest = std::max(recent.lowest, peer.newest.value_or(Duration::min()));
  if (recent.width == Duration::max()) {
    recent.width = peer.round_trip.value_or(assumed_round_trip_ + peer.handshake_delay);
  }
  return recent;
}

// Congestion says nothing new about the clock, and would let a wrong clock pass for a delay. The
// baseline therefore counts while it is much tighter, unless recent readings contradict it.
WallClocks::Interval WallClocks::interval(const Peer& peer) const {
  auto tightest = recent_interval(peer);
  if (peer.baseline.width < tightest.width / 2 - kReadingResolution &&
      peer.baseline.overlaps(tightest)) {
    tightest.tighten(peer.baseline);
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
  return {age / 1ms, limit / 1ms, age > recent_interval(found->second).width + kReadingResolution,
          found->second.round_trip.has_value()};
}

boost::container::small_vector<Duration, 8> WallClocks::estimates(const std::vector<NodeId>& nodes,
                                                                  Now now) const {
  boost::container::small_vector<Duration, 8> known;
  for (const auto node : nodes) {
    if (node == self_) {
      known.push_back(since_epoch(now.wall));
    } else if (const auto found = peers_.find(node); found != peers_.end()) {
      known.push_back(estimate(found->second, now));
    }
  }
  std::ranges::sort(known, std::greater<>());
  return known;
}

std::optional<WallMs> WallClocks::of_most(const std::vector<NodeId>& nodes, Now now) const {
  const auto known = estimates(nodes, now);
  const auto last = nodes.size() / 2;  // of a majority
  return last < known.size() ? std::optional(WallMs(known[last] / 1ms)) : std::nullopt;
}

bool WallClocks::majority_agrees(const std::vector<NodeId>& nodes, Duration tolerance,
                                 Now now) const {
  const auto known = estimates(nodes, now);
  for (std::size_t first = 0, last = nodes.size() / 2; last < known.size(); ++first, ++last) {
    if (known[first] - known[last] <= tolerance) {
      return true;
    }
  }
  return false;
}

Duration WallClocks::longest_round_trip() const {
  Duration longest{};
  for (const auto& [node, peer] : peers_) {
    longest = std::max(longest, peer.round_trip.value_or(assumed_round_trip_));
  }
  return longest;
}

}  // namespace kvorum::node
