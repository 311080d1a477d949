#include "model/keyspaces/keyspace_limit.h"

#include <fmt/format.h>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "base/units.h"
#include "base/words.h"

namespace kvorum {
namespace {

constexpr ByteView kMaxmemoryOption = "maxmemory=";
constexpr ByteView kEvictionOption = "maxmemory-policy=";
constexpr std::size_t kShownOptionBytes = 64;

Result<void> apply_limit_option(ByteView option, Keyspace& keyspace) {
  if (keyspace.leaderless()) {
    return fail(ErrorCode::kGeneric, "only ordered keyspaces have a size limit and evict keys");
  }
  const auto value = option.substr(option.find('=') + 1);
  if (option.starts_with(kEvictionOption)) {
    return parse_eviction_policy(value).transform([&](auto policy) { keyspace.eviction = policy; });
  }
  if (same_word(value, "shared")) {
    keyspace.maxmemory.reset();
    return {};
  }
  const auto bytes = parse_size(value, {.redis_units = true});
  if (!bytes) {
    return fail(ErrorCode::kGeneric, "use a size such as 2gb, 0 for no limit, or shared");
  }
  keyspace.maxmemory = *bytes;
  return {};
}

}  // namespace

bool is_limit_option(ByteView option) {
  return option.starts_with(kMaxmemoryOption) || option.starts_with(kEvictionOption);
}

Result<void> apply_limit_options(std::span<const ByteView> options, Keyspace& keyspace) {
  bool names_policy = false;
  for (const auto option : options) {
    if (!is_limit_option(option)) {
      continue;
    }
    names_policy = names_policy || option.starts_with(kEvictionOption);
    if (const auto applied = apply_limit_option(option, keyspace); !applied) {
      return fail(ErrorCode::kGeneric, "'{}' is not a valid option for {} keyspace: {}",
                  printable(option.substr(0, kShownOptionBytes)),
                  keyspace.leaderless() ? "a leaderless" : "an ordered", applied.error().detail);
    }
  }
  if (keyspace.maxmemory) {
    return {};
  }
  if (names_policy) {
    return fail(ErrorCode::kGeneric,
                "maxmemory-policy= needs the keyspace's own limit; add maxmemory= with a size, or "
                "with 0 for no limit");
  }
  keyspace.eviction = {};
  return {};
}

Bytes encode_limit(const Keyspace& keyspace) {
  return keyspace.maxmemory
             ? fmt::format("+maxmemory {} {}\n", *keyspace.maxmemory, keyspace.eviction.name)
             : Bytes();
}

bool decode_limit(ByteView line, Keyspace& keyspace) {
  keyspace.maxmemory = parse_number<std::uint64_t>(take_until(line, ' '));
  const auto policy = parse_eviction_policy(line);
  keyspace.eviction = policy.value_or(EvictionPolicy());
  return keyspace.maxmemory && policy && !keyspace.leaderless();
}

}  // namespace kvorum
