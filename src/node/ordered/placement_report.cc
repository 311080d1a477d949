#include "node/ordered/placement_report.h"

namespace kvorum::node {

std::uint64_t PlacementReport::placement_of(const Keyspace& keyspace) const {
  if (keyspace.id == KeyspaceId()) {
    return placement;
  }
  const auto found = other_placements.find(keyspace.first_partition);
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

bool PlacementReport::set_led_ttls(const Ttls& ttls) {
  for (const auto& [id, one] : ttls) {
    if (!led.contains(id)) {
      return false;
    }
    led[id].ttls = one;
  }
  return true;
}

}  // namespace kvorum::node
