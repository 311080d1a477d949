// A set of the hash slots of Redis Cluster.
#pragma once

#include <bitset>

#include "base/checksum.h"

namespace kvorum::app::importer {

using Slots = std::bitset<kSlotCount>;

inline Slots all_slots() { return Slots().set(); }
inline bool has_key(const Slots& slots, ByteView key) { return slots[slot_of(key).value()]; }

// Stands for a key in sets that may have very many.
inline std::uint64_t key_hash(std::uint64_t database, ByteView key) {
  return checksum(key) + database;
}

}  // namespace kvorum::app::importer
