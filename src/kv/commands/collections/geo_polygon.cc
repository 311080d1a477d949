#include "kv/commands/collections/geo_polygon.h"

#include <algorithm>
#include <cmath>
#include <numbers>
#include <utility>

#include "base/work.h"

namespace kvorum::kv {

Polygon::Polygon(std::vector<Place> vertices)
    : vertices_(std::move(vertices)), south_west_(vertices_.front()), north_east_(south_west_) {
  for (const auto [longitude, latitude] : vertices_) {
    south_west_ = {std::min(south_west_.longitude, longitude),
                   std::min(south_west_.latitude, latitude)};
    north_east_ = {std::max(north_east_.longitude, longitude),
                   std::max(north_east_.latitude, latitude)};
  }
}

Place Polygon::center() const {
  constexpr double kDegree = std::numbers::pi / 180;
  double x = 0;
  double y = 0;
  double z = 0;
  for (const auto [longitude, latitude] : vertices_) {
    work::charge(work::kLookupNs);
    x += std::cos(latitude * kDegree) * std::cos(longitude * kDegree);
    y += std::cos(latitude * kDegree) * std::sin(longitude * kDegree);
    z += std::sin(latitude * kDegree);
  }
  return {std::atan2(y, x) / kDegree, std::atan2(z, std::hypot(x, y)) / kDegree};
}

// A ray to the east crosses an odd number of edges if it starts inside.
bool Polygon::contains(const Place& place) const {
  bool inside = false;
  auto from = vertices_.back();
  for (const auto& to : vertices_) {
    work::charge(work::kCompareNs);
    if ((from.latitude > place.latitude) != (to.latitude > place.latitude)) {
      const auto crossing = to.longitude + (from.longitude - to.longitude) *
                                               (place.latitude - to.latitude) /
                                               (from.latitude - to.latitude);
      inside = inside != (place.longitude < crossing);
    }
    from = to;
  }
  return inside;
}

}  // namespace kvorum::kv
