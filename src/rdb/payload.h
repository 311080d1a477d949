// The payload of DUMP and RESTORE: the encoding, the value, the RDB version and a checksum.
#pragma once

#include <optional>

#include "rdb/value_reader.h"

namespace kvorum::rdb {

// Empty if the checksum is wrong or the version is unknown.
std::optional<EncodedValue> open_payload(ByteView payload);

// Completes a payload that has its encoding and value, with the oldest version that fits.
void seal_payload(Bytes& payload);

}  // namespace kvorum::rdb
