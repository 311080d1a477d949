// What a replica of an ordered partition knows about its data. Its log is sound in any case.
#pragma once

#include <cstdint>

namespace kvorum::node {

// From best to worst. A recovery's survey sends these numbers.
enum class ReplicaHealth : std::uint8_t {
  kChosen,  // by KV.REPAIR KEEP, or by a recovery
  kSound,
  kDisputed,  // it differs from another replica, and no digest has a majority
  kDamaged,   // according to the background scan
  kQuarantined,
  kAbandoned,  // quarantined, and its repair has dropped entries that it would have to apply
};

}  // namespace kvorum::node
