#include "node/eviction/policy.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/ascii.h"
#include "base/parse.h"

namespace kvorum::node {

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

Result<std::uint64_t> parse_memory_value(ByteView text) {
  constexpr std::pair<ByteView, std::uint64_t> kUnits[] = {
      {"", 1},          {"b", 1},        {"k", 1000},          {"kb", 1 << 10},
      {"m", 1'000'000}, {"mb", 1 << 20}, {"g", 1'000'000'000}, {"gb", 1 << 30}};
  const auto digits = std::min(text.find_first_not_of("0123456789"), text.size());
  const auto number = parse_number<std::uint64_t>(text.substr(0, digits));
  for (const auto& [unit, bytes] : kUnits) {
    if (number && same_word(text.substr(digits), unit) && *number <= UINT64_MAX / bytes) {
      return *number * bytes;
    }
  }
  return fail(ErrorCode::kGeneric, "argument must be a memory value");
}

}  // namespace kvorum::node
