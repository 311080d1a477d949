// Where a request stands among the versions of its key, in a keyspace with conflict=lww
// (docs/internals/leaderless.md, Positions for the audit).
#pragma once

#include <cstdint>

namespace kvorum {

struct LwwPosition {
  std::uint64_t stamp = 0;  // of the version written or read. 0: the request cannot be checked
  // Positions are comparable only within an epoch, in which no replica has lost or moved data.
  std::uint64_t epoch = 0;
  std::uint8_t quorum = 0;    // the W or R that its level promises; 0 if it is sloppy
  std::uint8_t replicas = 0;  // N

  friend bool operator==(const LwwPosition&, const LwwPosition&) = default;
};

}  // namespace kvorum
