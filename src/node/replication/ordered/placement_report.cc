#include "node/replication/ordered/placement_report.h"

namespace kvorum::node {

std::uint64_t PlacementReport::placement_of(const Keyspace& keyspace) const {
  if (keyspace.id == KeyspaceId()) {
    return placement;
  }
  const auto found = other_placements.find(keyspace.original_partition());
  return found == other_placements.end() ? 0 : found->second;
}

PlacementReport::Ttls PlacementReport::led_ttls() const {
  Ttls ttls;
  for (const auto& [id, group] : led) {
    if (group.ttls) {
      ttls[id] = *group.ttls;
    }
  }
  return ttls;
}

PlacementReport::FeedLimits PlacementReport::led_feeds() const {
  FeedLimits feeds;
  for (const auto& [id, group] : led) {
    if (group.feed_limit != 0) {
      feeds[id] = group.feed_limit;
    }
  }
  return feeds;
}

bool PlacementReport::complete_led(const Ttls& ttls, const FeedLimits& feeds) {
  for (const auto& [id, one] : ttls) {
    if (!led.contains(id)) {
      return false;
    }
    led[id].ttls = one;
  }
  for (const auto& [id, limit] : feeds) {
    if (!led.contains(id)) {
      return false;
    }
    led[id].feed_limit = limit;
  }
  return true;
}

}  // namespace kvorum::node
