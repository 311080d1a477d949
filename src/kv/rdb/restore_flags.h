// The flags of a logged RESTORE.
#pragma once

#include <cstdint>

#include "model/command.h"

namespace kvorum::kv {

inline constexpr std::uint32_t kOptionalChecksumSince = 8;  // cluster version
// The payload may have the checksum 0. Other commands use this bit for other purposes.
inline constexpr CommandFlag kOptionalChecksum = kIfGreater;

}  // namespace kvorum::kv
