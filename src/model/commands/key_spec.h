// Key specs: which arguments of a command are keys, and how it uses them. Routing, ACL checks and
// COMMAND GETKEYS all read them. Positions count from the command's name, which is 0.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/ascii.h"
#include "base/bytes.h"
#include "base/parse.h"

namespace kvorum::cmd {

// The ACL permission that a command needs on a key. For kLookup, any matching pattern is enough.
enum KeyUse : std::uint8_t { kLookup, kReads, kWrites, kReadsWrites };

struct KeySpec {
  enum class Kind : std::uint8_t {
    kNone,
    kOne,
    kRest,
    kCounted,
    kOneOrAll,
    kAll,
    kSortOptions,
    kStreams,
    kBitField
  };
  Kind kind = Kind::kNone;
  std::uint8_t position = 0;
  KeyUse use = kLookup;
  std::uint8_t step = 1;
  std::uint8_t trailing = 0;  // kRest: arguments at the end that are not keys
};
using KeySpecs = std::array<KeySpec, 2>;

constexpr KeySpec key_at(std::uint8_t position, KeyUse use) {
  return {KeySpec::Kind::kOne, position, use};
}
constexpr KeySpec keys_from(std::uint8_t position, KeyUse use) {
  return {KeySpec::Kind::kRest, position, use};
}
constexpr KeySpec keys_before_last(std::uint8_t position, KeyUse use) {
  return {KeySpec::Kind::kRest, position, use, 1, 1};
}
constexpr KeySpec key_value_pairs(std::uint8_t position, KeyUse use) {
  return {KeySpec::Kind::kRest, position, use, 2};
}
// The argument at `position` is the number of keys that follow it.
constexpr KeySpec numkeys_at(std::uint8_t position, KeyUse use) {
  return {KeySpec::Kind::kCounted, position, use};
}
// The same, with a value after each key.
constexpr KeySpec numpairs_at(std::uint8_t position, KeyUse use) {
  return {KeySpec::Kind::kCounted, position, use, 2};
}
// The command names no key, but needs the permission on all of them.
constexpr KeySpec all_keys(KeyUse use) { return {KeySpec::Kind::kAll, 0, use}; }
// An optional key. Without it, the same as all_keys().
constexpr KeySpec key_or_all_keys(std::uint8_t position, KeyUse use) {
  return {KeySpec::Kind::kOneOrAll, position, use};
}
// BY, GET and STORE. Their keys are not routed: SORT checks their partition when it runs.
constexpr KeySpec sort_options(std::uint8_t position) {
  return {KeySpec::Kind::kSortOptions, position};
}

// Only in `direct_keys`: the key is only read, unless SET or INCRBY follows it.
constexpr KeySpec bitfield_key(std::uint8_t position) {
  return {KeySpec::Kind::kBitField, position, kReads};
}

// The options of XREAD start at `position`. The keys are the first half of what follows STREAMS.
constexpr KeySpec streams_from(std::uint8_t position, KeyUse use) {
  return {KeySpec::Kind::kStreams, position, use};
}

inline std::span<const ByteView> stream_keys(std::span<const ByteView> options) {
  for (std::size_t i = 0; i < options.size();) {
    if (same_word(options[i], "STREAMS")) {
      return options.subspan(i + 1, (options.size() - i - 1) / 2);
    }
    i += same_word(options[i], "GROUP") ? 3 : same_word(options[i], "NOACK") ? 1 : 2;
  }
  return {};
}

// The keys that a spec selects: every step-th element of the result. `args` excludes the command's
// name. A key count that is no number selects nothing; one that is too large selects the rest.
inline std::span<const ByteView> key_range(KeySpec spec, std::span<const ByteView> args) {
  if (spec.position == 0 || spec.position > args.size()) {
    return {};
  }
  const auto rest = args.subspan(spec.position - 1U);
  switch (spec.kind) {
    case KeySpec::Kind::kOne:
    case KeySpec::Kind::kOneOrAll:
      return rest.first(1);
    case KeySpec::Kind::kRest:
      return rest.first(rest.size() - spec.trailing);
    case KeySpec::Kind::kCounted: {
      const auto count = std::min(parse_number<std::size_t>(rest[0]).value_or(0), rest.size());
      return rest.subspan(1, std::min(count * spec.step, rest.size() - 1));
    }
    case KeySpec::Kind::kStreams:
      return stream_keys(rest);
    default:
      return {};
  }
}

template <class Visit>
void visit_keys(KeySpec spec, std::span<const ByteView> args, Visit&& visit) {
  const auto range = key_range(spec, args);
  for (std::size_t i = 0; i < range.size(); i += spec.step) {
    visit(range[i]);
  }
}

// The keys at fixed positions, as COMMAND INFO reports them. All 0 if there are none.
struct FixedKeys {
  int first = 0;
  int last = 0;  // -1: the last argument
  int step = 0;
};

constexpr FixedKeys fixed_keys(const KeySpecs& specs) {
  FixedKeys fixed;
  for (const auto& spec : specs) {
    if (spec.kind == KeySpec::Kind::kOne || spec.kind == KeySpec::Kind::kRest) {
      fixed.first = fixed.first == 0 ? spec.position : fixed.first;
      fixed.last = spec.kind == KeySpec::Kind::kOne ? spec.position : -1 - spec.trailing;
      fixed.step = spec.step;
    }
  }
  return fixed;
}

}  // namespace kvorum::cmd
