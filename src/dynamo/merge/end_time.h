// When a part of a mergeable string expires.
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <optional>

#include "base/time.h"

namespace kvorum::dynamo {

// A deadline, or "never", which is the default and compares greater than every deadline.
struct EndTime {
  static constexpr std::uint64_t kNeverMs = UINT64_MAX;

  static EndTime at(std::optional<WallMs> deadline) {
    return {deadline ? static_cast<std::uint64_t>(std::max<std::int64_t>(deadline->value(), 0))
                     : kNeverMs};
  }
  bool is_never() const { return ms == kNeverMs; }
  bool has_passed(WallMs now) const { return ms <= at(now).ms; }
  std::optional<WallMs> deadline() const {
    return is_never() ? std::nullopt : std::optional(WallMs(static_cast<std::int64_t>(ms)));
  }
  friend auto operator<=>(const EndTime&, const EndTime&) = default;

  std::uint64_t ms = kNeverMs;  // otherwise at most INT64_MAX
};

}  // namespace kvorum::dynamo
