// The values of maxmemory-policy.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/error.h"

namespace kvorum {

struct EvictionPolicy {
  enum class Order : std::uint8_t { kNone, kLru, kLfu, kRandom, kTtl };

  ByteView name = "noeviction";
  Order order = Order::kNone;
  bool only_volatile = false;

  bool tracks_access() const { return order == Order::kLru || order == Order::kLfu; }
  friend bool operator==(const EvictionPolicy&, const EvictionPolicy&) = default;
};

Result<EvictionPolicy> parse_eviction_policy(ByteView text);

}  // namespace kvorum
