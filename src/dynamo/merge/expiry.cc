#include "dynamo/merge/expiry.h"

#include <algorithm>
#include <tuple>

#include "base/check.h"
#include "base/codec.h"
#include "base/mutant.h"

namespace kvorum::dynamo {
namespace {

// Timestamps have 48 bits of milliseconds. None reaches this time, about the year 6400.
constexpr std::int64_t kLastHorizonMs = std::int64_t{1} << 47;

constexpr std::uint8_t kExpiryIsFallback = 1;
constexpr std::uint8_t kExpiryHasPassed = 2;

HybridTime horizon_at(WallMs deadline) {
  return HybridTime::at(WallMs(std::clamp<std::int64_t>(deadline.value(), 0, kLastHorizonMs)));
}

// The writer sees the key alive, so the deadline also hides a write whose timestamp is ahead of it.
Expiry pending_expiry(WallMs deadline, std::int64_t duration_ms, HybridTime stamp) {
  return {deadline, std::max(horizon_at(deadline), HybridTime{stamp.packed + 1}), duration_ms};
}

Expiry as_fallback(Expiry expiry) {
  expiry.is_fallback = true;
  return expiry;
}

Expiry as_passed(Expiry expiry, HybridTime stamp) {
  if (expiry.horizon > stamp) {
    expiry.horizon = horizon_at(expiry.deadline.value_or(WallMs()));
  }
  expiry.has_passed = true;
  return as_fallback(expiry);
}

// The expiry as the writer sees it. It is stored, because the write changes the entries from which
// it is derived.
Expiry seen_expiry(Expiry expiry, const ExpiryChange& change) {
  if (change.has_lapsed && !change.deadline) {
    expiry.duration_ms = 0;
    return as_passed(expiry, change.stamp);
  }
  if (change.has_lapsed) {
    expiry = as_fallback(pending_expiry(*change.deadline, expiry.duration_ms, {}));
  }
  return change.deadline && *change.deadline <= change.now ? as_passed(expiry, change.stamp)
                                                           : expiry;
}

}  // namespace

// The forms of cluster version 7 have 0 and 8 bytes. No other form has those sizes.
Bytes encoded(const Expiry& expiry) {
  Bytes out;
  if (expiry.is_fallback || expiry.horizon != kNoHorizon) {
    put_fixed(out, static_cast<std::uint8_t>((expiry.is_fallback ? kExpiryIsFallback : 0) |
                                             (expiry.has_passed ? kExpiryHasPassed : 0)));
  }
  if (expiry.deadline) {
    put_fixed(out, expiry.deadline->value());
  }
  if (expiry.deadline && out.size() > sizeof(std::int64_t)) {
    put_varint(out, static_cast<std::uint64_t>(expiry.duration_ms));
    put_varint(out, expiry.horizon.packed - horizon_at(*expiry.deadline).packed);
  }
  return out;
}

bool decode(ByteView bytes, Expiry& expiry) {
  expiry = {};
  Reader reader(bytes);
  if (bytes.size() == sizeof(std::int64_t)) {
    expiry.deadline = WallMs(reader.fixed<std::int64_t>());
  }
  if (reader.done()) {
    return true;
  }
  const auto flags = reader.fixed<std::uint8_t>();
  expiry.is_fallback = (flags & kExpiryIsFallback) != 0;
  expiry.has_passed = (flags & kExpiryHasPassed) != 0;
  if (reader.done()) {
    return flags == kExpiryIsFallback;
  }
  const WallMs deadline(reader.fixed<std::int64_t>());
  const auto duration_ms = reader.varint();
  const auto ahead = reader.varint();
  expiry.deadline = deadline;
  expiry.duration_ms = static_cast<std::int64_t>(duration_ms);
  return !__builtin_add_overflow(horizon_at(deadline).packed, ahead, &expiry.horizon.packed) &&
         reader.done() && flags <= (kExpiryIsFallback | kExpiryHasPassed) &&
         duration_ms <= kLastHorizonMs;
}

std::optional<Expiry> winning_expiry(const Entries& entries) {
  const auto rank = [](const Expiry& one) {
    const auto ms = one.deadline.value_or(WallMs()).value();
    return std::tuple(!one.is_fallback, !one.deadline, KVORUM_MUTANT(kEarliestExpiry) ? -ms : ms,
                      one.horizon, one.duration_ms, one.has_passed);
  };
  std::optional<Expiry> winner;
  for (const Entry& entry : entries) {
    Expiry expiry;
    CHECK(decode(entry.value, expiry), "an expiry time is damaged");
    if (!winner || rank(expiry) > rank(*winner)) {
      winner = expiry;
    }
  }
  return winner;
}

std::optional<Expiry> expiry_after(const std::optional<Expiry>& before,
                                   const ExpiryChange& change) {
  using Effect = ExpiryChange::Effect;
  if (change.is_set) {
    if (!change.deadline) {
      return Expiry();
    }
    const auto ttl_ms = horizon_at(*change.deadline).wall() - change.now;
    return pending_expiry(*change.deadline, std::max<std::int64_t>(ttl_ms, 0), change.stamp);
  }
  if (!before || !before->deadline) {
    // An explicit entry would win over the TTL of a concurrent write that survives the removal.
    return change.effect == Effect::kUpdates || (before && before->is_fallback) ? before
                                                                                : std::nullopt;
  }
  Expiry expiry = seen_expiry(*before, change);
  if (change.effect == Effect::kLeavesEmpty) {
    return KVORUM_MUTANT(kRemoveExpiry) ? std::nullopt : std::optional(as_fallback(expiry));
  }
  if (change.effect == Effect::kCreates) {
    // The new key has no TTL. A passed deadline still hides earlier writes that arrive late. The
    // entry without a deadline overrides the fallbacks of concurrent removals.
    expiry.duration_ms = 0;
    return expiry.has_passed ? expiry : as_fallback({});
  }
  if (change.deadline && change.stamp >= expiry.horizon) {
    expiry.horizon = {change.stamp.packed + 1};
  }
  return expiry;
}

}  // namespace kvorum::dynamo
