// The payload of DUMP and RESTORE: the encoding, the value, the RDB version and a checksum.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "rdb/value_reader.h"

namespace kvorum::rdb {

// For Redis 8.8, the checksum 0 means that there is none.
enum class ZeroChecksum : std::uint8_t { kRefuse, kAccept };

// All replicas must agree on what RESTORE accepts, so this can rise only with the cluster version.
inline constexpr unsigned kNewestRestoredVersion = 14;

// Empty if the checksum is wrong or the version is unknown.
std::optional<EncodedValue> open_payload(ByteView payload,
                                         ZeroChecksum zero = ZeroChecksum::kRefuse,
                                         unsigned newest_version = kNewestRestoredVersion);

// Completes a payload that has its encoding and value, with the oldest version that fits.
void seal_payload(Bytes& payload);

// The payload of FUNCTION DUMP and RESTORE, which has the texts of libraries.
Bytes library_payload(const std::vector<ByteView>& texts);
Result<std::vector<Bytes>> open_library_payload(ByteView payload, std::size_t max_text_bytes);

}  // namespace kvorum::rdb
