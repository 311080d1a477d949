// A replica's write frontier: its last write in each partition, as of one value of its counter.
//
// One counter numbers a replica's writes in all partitions, so a session token may name a counter
// that the replicas of some partition have never heard of. The frontier proves that the origin
// wrote nothing there in between. It stays true forever, so any node can store it and pass it on,
// also after its origin has crashed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/codec.h"
#include "base/ids.h"
#include "model/dot.h"

namespace kvorum::dynamo {

struct Frontier {
  struct LastWrite {
    PartitionId partition;
    Generation generation;
    std::uint64_t counter = 0;
    friend bool operator==(const LastWrite&, const LastWrite&) = default;
  };

  ReplicaId origin;
  std::uint64_t counter = 0;
  std::uint64_t floor = 0;        // no partition that is not listed has a later write
  std::vector<LastWrite> writes;  // ascending by partition, at most kFrontierPartitions

  void add(const LastWrite& write);
  // Given that a replica has the origin's writes in this partition up to `covered`, returns the
  // highest counter up to which it has all of them.
  std::uint64_t extend(PartitionId partition, Generation generation, std::uint64_t covered) const;
  friend bool operator==(const Frontier&, const Frontier&) = default;
};

// A node keeps the frontiers of the last kFrontiers replicas that it has heard of.
struct StoredFrontier {
  std::uint64_t sequence = 0;  // in the order of first contact
  Frontier frontier;

  std::uint64_t slot() const;  // below kFrontiers; it replaces the earlier frontier in this slot
};

inline constexpr std::uint64_t kFrontiers = 256;
inline constexpr std::size_t kFrontierPartitions = 128;

void encode(const Frontier& frontier, Bytes& out);
bool decode(Reader& reader, Frontier& frontier);  // false: malformed

}  // namespace kvorum::dynamo
