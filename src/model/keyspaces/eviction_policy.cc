#include "model/keyspaces/eviction_policy.h"

#include <string>

#include "base/ascii.h"

namespace kvorum {

Result<EvictionPolicy> parse_eviction_policy(ByteView text) {
  using enum EvictionPolicy::Order;
  constexpr EvictionPolicy kPolicies[] = {
      {"volatile-lru", kLru, true},
      {"volatile-lfu", kLfu, true},
      {"volatile-random", kRandom, true},
      {"volatile-ttl", kTtl, true},
      {"allkeys-lru", kLru},
      {"allkeys-lfu", kLfu},
      {"allkeys-random", kRandom},
      {},
  };
  std::string names;
  for (const auto& policy : kPolicies) {
    if (same_word(text, policy.name)) {
      return policy;
    }
    names.append(names.empty() ? "" : ", ").append(policy.name);
  }
  return fail(ErrorCode::kGeneric, "argument(s) must be one of the following: {}", names);
}

}  // namespace kvorum
