// The payload of DUMP and RESTORE: the encoding, the value, the RDB version and a checksum.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "rdb/value_reader.h"

namespace kvorum::rdb {

// For Redis 8.8, the checksum 0 means that there is none.
enum class ZeroChecksum : std::uint8_t { kRefuse, kAccept };

// Before cluster version 22, RESTORE accepted only the RDB versions up to 14, and 80.
enum class Versions : std::uint8_t { kOfOldRestore, kAll };

// Empty if the checksum is wrong or the version is not accepted. All replicas must agree on what
// RESTORE accepts, so it can read a further encoding only from a new cluster version on.
std::optional<EncodedValue> open_payload(ByteView payload,
                                         ZeroChecksum zero = ZeroChecksum::kRefuse,
                                         Versions versions = Versions::kAll);

// Completes a payload that has its encoding and value, with the oldest version that fits.
void seal_payload(Bytes& payload);

// The payload of FUNCTION DUMP and RESTORE, which has the texts of libraries.
Bytes library_payload(const std::vector<ByteView>& texts);
Result<std::vector<Bytes>> open_library_payload(ByteView payload, std::size_t max_text_bytes);

}  // namespace kvorum::rdb
