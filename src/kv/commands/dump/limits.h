// The size limit that DUMP and RESTORE share.
#pragma once

#include <algorithm>
#include <cstddef>

namespace kvorum::kv {

// A request may have 512 MB, including the key.
inline constexpr std::size_t kMaxPayloadBytes = std::size_t{511} << 20;

// RESTORE holds a value three times: as the payload, decoded, and in its final form.
constexpr std::size_t max_payload_bytes(std::size_t command_memory_bytes) {
  return std::min(command_memory_bytes / 3, kMaxPayloadBytes);
}

}  // namespace kvorum::kv
