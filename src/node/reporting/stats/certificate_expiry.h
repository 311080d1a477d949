// The warning, in the log and in KV.STATUS, about a TLS certificate that expires soon.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <optional>
#include <string>

#include "base/time.h"

namespace kvorum::node {

inline constexpr std::int64_t kCertificateWarningDays = 30;

// Empty if there is no certificate, or no reason to warn yet.
inline std::string certificate_warning(std::optional<WallMs> expiry, WallMs now) {
  constexpr std::int64_t kDayMs = std::int64_t{24} * 60 * 60 * 1000;
  if (!expiry || expiry->value() - now.value() >= kCertificateWarningDays * kDayMs) {
    return {};
  }
  const auto days = (expiry->value() - now.value()) / kDayMs + 1;
  return fmt::format("the TLS certificate or its CA {}. Renew it; the node reloads its files",
                     *expiry <= now ? "has expired, so new connections fail"
                     : days == 1    ? "expires within a day"
                                    : fmt::format("expires within {} days", days));
}

}  // namespace kvorum::node
