// The payload of DUMP and RESTORE: the encoding, the value, the RDB version and a checksum.
#pragma once

#include <optional>
#include <vector>

#include "rdb/value_reader.h"

namespace kvorum::rdb {

// Empty if the checksum is wrong or the version is unknown.
std::optional<EncodedValue> open_payload(ByteView payload);

// Completes a payload that has its encoding and value, with the oldest version that fits.
void seal_payload(Bytes& payload);

// The payload of FUNCTION DUMP and RESTORE, which has the texts of libraries.
Bytes library_payload(const std::vector<ByteView>& texts);
Result<std::vector<Bytes>> open_library_payload(ByteView payload, std::size_t max_text_bytes);

}  // namespace kvorum::rdb
