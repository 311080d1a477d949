#include "node/replication/ordered/overlap.h"

#include <algorithm>
#include <iterator>

#include "base/mutant.h"

namespace kvorum::node {

void Overlap::on_started(std::uint64_t number, Instant now, Duration distance) {
  distance_ = distance;
  in_flight_.push_back({number, now});
  plan();
}

Duration Overlap::on_finished(std::uint64_t number, Instant now) {
  const auto end = std::ranges::upper_bound(in_flight_, number, {}, &Started::number);
  if (end == in_flight_.begin()) {
    return {};
  }
  const auto took = now - std::prev(end)->at;
  in_flight_.erase(in_flight_.begin(), end);
  // An election or a long command says nothing about the link, so one quick result outweighs it.
  usual_ = usual_ ? std::min(*usual_ + (took - *usual_) / 4, 2 * took) : took;
  plan();
  return took;
}

void Overlap::plan() {
  if (in_flight_.empty()) {
    next_start_ = Instant::min();
  } else if (distance_ < kMinDistance || std::ssize(in_flight_) >= kMaxInFlight ||
             KVORUM_MUTANT(kSerialRounds)) {
    next_start_ = Instant::max();
  } else {
    // The way to the leader and on to a majority takes at most three times the distance.
    const auto expected = std::min(usual_.value_or(Duration()), 3 * distance_);
    next_start_ = in_flight_.back().at + std::max(kMinInterval, expected / kMaxInFlight);
  }
}

}  // namespace kvorum::node
