#include "kv/commands/collections/geo_order.h"

#include <algorithm>
#include <cmath>
#include <numbers>
#include <utility>

#include "kv/commands/collections/geo_cover.h"

namespace kvorum::kv {
namespace {

// The squares along one coordinate, which wrap around.
struct SquareAxis {
  double limit;
  double center;
  int bits;

  double side() const { return 2 * limit / (1 << bits); }
  std::uint64_t square(int offset) const {
    const auto own = static_cast<std::int64_t>((center + limit) / side());
    return static_cast<std::uint64_t>(own + offset) & ((std::uint64_t{1} << bits) - 1);
  }
  double start(int offset) const { return static_cast<double>(square(offset)) * side() - limit; }
  bool neighbors_cover(double degrees) const {
    return start(-1) <= center - degrees && start(1) + side() >= center + degrees;
  }
};

int square_bits(const Place& center, const GeoOrder::Extent& extent) {
  constexpr double kHalfEquator = 20'037'726.37;
  constexpr double kRadiansPerDegree = std::numbers::pi / 180;
  const auto latitude = std::fabs(center.latitude);
  const auto doublings = std::ceil(std::log2(kHalfEquator / extent.farthest));
  const int near_pole = (latitude > 66 ? 1 : 0) + (latitude > 80 ? 1 : 0);
  const auto bits = static_cast<int>(std::clamp<double>(doublings - 1 - near_pole, 1, kGeoBits));
  const auto north = extent.north / kEarth / kRadiansPerDegree;
  const auto east =
      extent.east / kEarth / std::cos((latitude + north) * kRadiansPerDegree) / kRadiansPerDegree;
  const bool is_covered =
      SquareAxis{kMostLongitude, center.longitude, bits}.neighbors_cover(east) &&
      SquareAxis{kMostLatitude, center.latitude, bits}.neighbors_cover(north);
  return is_covered || bits == 1 ? bits : bits - 1;
}

}  // namespace

GeoOrder::GeoOrder(const Place& center, const Extent& extent) : bits_(square_bits(center, extent)) {
  constexpr auto kEastAndNorth = std::to_array<std::pair<int, int>>(
      {{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}});
  const SquareAxis longitudes{kMostLongitude, center.longitude, bits_};
  const SquareAxis latitudes{kMostLatitude, center.latitude, bits_};
  std::ranges::transform(kEastAndNorth, squares_.begin(), [&](const auto& offset) {
    return cell_score(longitudes.square(offset.first), latitudes.square(offset.second));
  });
}

std::size_t GeoOrder::rank(double score) const {
  const auto square = static_cast<std::uint64_t>(score) >> 2 * (kGeoBits - bits_);
  return static_cast<std::size_t>(std::ranges::find(squares_, square) - squares_.begin());
}

}  // namespace kvorum::kv
