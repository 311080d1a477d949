// The disk, the memory for keys and maxmemory each have a reserve for the workers of job queues:
// a tenth beyond the limit. node/features/admission/workers.cc has the share of each write.
#pragma once

#include <cstdint>

namespace kvorum::node {

// Parts of a reserve, in percent.
inline constexpr unsigned kResumingReserve = 50;
inline constexpr unsigned kPausingReserve = 60;
inline constexpr unsigned kWholeReserve = 100;

constexpr std::uint64_t reserve_of(std::uint64_t limit) { return limit / 10; }
constexpr unsigned reserve_used(std::uint64_t limit, std::uint64_t excess) {
  const auto reserve = reserve_of(limit);
  return excess >= reserve ? kWholeReserve : static_cast<unsigned>(excess * 100 / reserve);
}

// What a write may take of a reserve.
struct ReserveClaim {
  unsigned percent = 0;
  std::uint64_t bytes = 0;     // the most that it adds
  bool has_reserve = false;    // its keyspace
  bool is_for_leader = false;  // at maxmemory: a single command that may run if it adds little
};

}  // namespace kvorum::node
