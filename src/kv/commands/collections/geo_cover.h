// The score ranges that a geospatial search has to read.
#pragma once

#include <cstdint>
#include <vector>

namespace kvorum::kv {

inline constexpr double kEarth = 6372797.560856;  // its radius in meters, as Redis has it
inline constexpr double kMostLongitude = 180;
inline constexpr double kMostLatitude = 85.05112878;

// Bits of each coordinate in a score.
inline constexpr int kGeoBits = 26;

// Interleaves the bits of a grid cell's coordinates.
std::uint64_t cell_score(std::uint64_t longitude, std::uint64_t latitude);

// Grid cells along one axis, including both ends. They may extend beyond the grid.
struct CellRange {
  std::int64_t first = 0;
  std::int64_t last = 0;
};

struct ScoreRange {
  std::uint64_t first = 0;
  std::uint64_t end = 0;
};

// A few disjoint ranges, in ascending order, that contain the scores of all cells of a rectangle.
// Longitudes wrap around.
std::vector<ScoreRange> cover_cells(CellRange longitudes, CellRange latitudes);

}  // namespace kvorum::kv
