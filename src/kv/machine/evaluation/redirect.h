// The reply of a command with kMayRedirect whose first key belongs to another partition.
#pragma once

#include <optional>
#include <string>

#include "base/error.h"
#include "base/ids.h"
#include "base/parse.h"
#include "kv/base/kept_reply.h"

namespace kvorum::kv {

// Logged, and stored by KV.ONCE, so it cannot change.
inline constexpr ByteView kRedirectText = "an attempt of this script was redirected to slot ";

// A client sees it only when a KV.ONCE retry cannot follow the stored redirect, and the outcome is
// then unknown. A script cannot imitate it, because its errors have ErrorCode::kScript.
inline Error redirect_to(Slot slot) {
  return {ErrorCode::kUnknown, Bytes(kRedirectText) + std::to_string(slot.value())};
}

// Empty for any other reply.
inline std::optional<Slot> redirect_in(ByteView recorded) {
  if (!is_recorded_error(recorded)) {
    return std::nullopt;
  }
  const auto error = recorded_error(recorded);
  if (error.code != ErrorCode::kUnknown || !error.detail.starts_with(kRedirectText)) {
    return std::nullopt;
  }
  const auto slot = parse_number<Slot::rep>(ByteView(error.detail).substr(kRedirectText.size()));
  return slot && *slot < kSlotCount ? std::optional(Slot(*slot)) : std::nullopt;
}

}  // namespace kvorum::kv
