// The order in which Redis returns the matches of a search that is not sorted by distance. It
// divides the earth into squares of about the shape's size, and reads the one with the center and
// then its neighbors.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "kv/commands/collections/geo_polygon.h"

namespace kvorum::kv {

class GeoOrder {
 public:
  // How far a shape extends from its center, in meters.
  struct Extent {
    double east = 0;
    double north = 0;
    double farthest = 0;
  };

  GeoOrder(const Place& center, const Extent& extent);

  // Matches with a lower rank come first.
  std::size_t rank(double score) const;

 private:
  int bits_;                                // of each coordinate of a square
  std::array<std::uint64_t, 9> squares_{};  // the upper bits of their scores
};

}  // namespace kvorum::kv
