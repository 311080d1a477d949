// The disk, the memory for keys and maxmemory each have a reserve for the workers of job queues:
// a tenth beyond the limit (node/features/admission/workers.h).
#pragma once

#include <cstdint>

namespace kvorum::node {

// Parts of a reserve, in percent.
inline constexpr unsigned kStartingReserve = 35;
inline constexpr unsigned kPausingReserve = 70;
inline constexpr unsigned kBookkeepingReserve = 90;
inline constexpr unsigned kWholeReserve = 100;

constexpr std::uint64_t reserve_of(std::uint64_t limit) { return limit / 10; }
constexpr unsigned reserve_used(std::uint64_t limit, std::uint64_t excess) {
  const auto reserve = reserve_of(limit);
  return excess >= reserve ? kWholeReserve : static_cast<unsigned>(excess * 100 / reserve);
}

// What a write may take of a reserve.
struct ReserveClaim {
  unsigned percent = 0;
  std::uint64_t bytes = 0;  // the most that it adds
};

}  // namespace kvorum::node
