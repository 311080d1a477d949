// The values of the settings maxmemory and maxmemory-policy.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/error.h"

namespace kvorum::node {

struct EvictionPolicy {
  enum class Order : std::uint8_t { kNone, kLru, kLfu, kRandom, kTtl };

  ByteView name = "noeviction";
  Order order = Order::kNone;
  bool only_volatile = false;

  bool tracks_access() const { return order == Order::kLru || order == Order::kLfu; }
};

Result<EvictionPolicy> parse_eviction_policy(ByteView text);

}  // namespace kvorum::node
