// The expiry time of the entries that have no lifetime (docs/internals/merging.md#older-keys). It
// is a view over their timestamps and the winning expiry time.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>

#include "base/bytes.h"
#include "base/time.h"
#include "dynamo/merge/entry.h"

namespace kvorum::dynamo {

inline constexpr HybridTime kNoHorizon{std::numeric_limits<std::uint64_t>::max()};

// The value of an entry of kExpiryKey.
struct Expiry {
  std::optional<WallMs> deadline = std::nullopt;  // empty: the key is persistent
  // The deadline hides only entries with an earlier timestamp. Cluster version 7 has no horizon.
  HybridTime horizon = kNoHorizon;
  std::int64_t duration_ms = 0;  // of the TTL (legacy/string_expiry.h); 0: none
  bool is_fallback = false;      // no command has set it, so it loses to any that a command has set
  bool has_passed = false;       // a fallback whose writer knew that the deadline had passed

  friend bool operator==(const Expiry&, const Expiry&) = default;
};

Bytes encoded(const Expiry& expiry);
bool decode(ByteView bytes, Expiry& expiry);  // false if it is malformed

// Among the entries that commands have set, or else among the fallbacks, the latest deadline wins,
// and no deadline wins over any. Empty if there is no entry.
std::optional<Expiry> winning_expiry(const Entries& entries);

// What a write does to a key, as far as its expiry depends on it.
struct ExpiryChange {
  enum class Effect : std::uint8_t { kUpdates, kCreates, kLeavesEmpty };

  Effect effect = Effect::kUpdates;
  bool is_set = false;             // by the command, to `deadline`
  std::optional<WallMs> deadline;  // otherwise the one that a reader saw before the write
  bool has_lapsed = false;         // an entry had survived the previous expiry
  HybridTime stamp;
  WallMs now;
};

// The expiry after the write; empty if no entry is needed.
std::optional<Expiry> expiry_after(const std::optional<Expiry>& before, const ExpiryChange& change);

}  // namespace kvorum::dynamo
