#include "kv/commands/collections/geo_cover.h"

#include <algorithm>

namespace kvorum::kv {

std::uint64_t cell_score(std::uint64_t longitude, std::uint64_t latitude) {
  const auto to_even_bits = [](std::uint64_t bits) {
    bits &= (1U << kGeoBits) - 1;
    bits = (bits | bits << 16) & 0x0000ffff0000ffff;
    bits = (bits | bits << 8) & 0x00ff00ff00ff00ff;
    bits = (bits | bits << 4) & 0x0f0f0f0f0f0f0f0f;
    bits = (bits | bits << 2) & 0x3333333333333333;
    return (bits | bits << 1) & 0x5555555555555555;
  };
  return to_even_bits(latitude) | to_even_bits(longitude) << 1;
}

// An aligned square with a side of 2^shift cells is one range of scores.
std::vector<ScoreRange> cover_cells(CellRange longitudes, CellRange latitudes) {
  constexpr std::int64_t kMaxSquares = 9;
  latitudes.first = std::max<std::int64_t>(latitudes.first, 0);
  latitudes.last = std::min<std::int64_t>(latitudes.last, (1 << kGeoBits) - 1);
  int shift = 0;
  const auto squares = [&](CellRange cells) {
    return (cells.last >> shift) - (cells.first >> shift) + 1;
  };
  while (squares(longitudes) * squares(latitudes) > kMaxSquares) {
    ++shift;
  }
  std::vector<std::uint64_t> starts;
  starts.reserve(kMaxSquares);
  for (auto x = longitudes.first >> shift; x <= longitudes.last >> shift; ++x) {
    for (auto y = latitudes.first >> shift; y <= latitudes.last >> shift; ++y) {
      starts.push_back(cell_score(static_cast<std::uint64_t>(x) << shift,
                                  static_cast<std::uint64_t>(y) << shift));
    }
  }
  std::sort(starts.begin(), starts.end());
  std::vector<ScoreRange> ranges;
  ranges.reserve(starts.size());
  for (const auto start : starts) {
    if (ranges.empty() || ranges.back().end < start) {
      ranges.push_back({start, start});
    }
    ranges.back().end = start + (std::uint64_t{1} << 2 * shift);
  }
  return ranges;
}

}  // namespace kvorum::kv
