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
  // Of the origin's writes in a partition above `after`, a session that has seen no more than
  // `counter` depends only on those that another replica has received (unconfirmed.h).
  struct Tail {
    PartitionId partition;
    std::uint64_t after = 0;
    std::uint64_t witnesses =
        0;  // Partition::witnesses(): they have lost nothing if it is the same
    friend bool operator==(const Tail&, const Tail&) = default;
  };

  ReplicaId origin;
  std::uint64_t counter = 0;
  std::uint64_t floor = 0;        // no partition that is not listed has a later write
  std::vector<LastWrite> writes;  // ascending by partition, at most kFrontierPartitions
  std::vector<Tail> tails = {};   // the same; since cluster version 8

  void add(const LastWrite& write);
  // No write in the partition has a higher counter.
  std::uint64_t last_write(PartitionId partition, Generation generation) const;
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
// The tails are encoded separately, because cluster version 7 has none.
void encode_tails(const Frontier& frontier, Bytes& out);
bool decode_tails(Reader& reader, Frontier& frontier);

}  // namespace kvorum::dynamo
