// Builds values from Redis' RDB format, for RESTORE.
#pragma once

#include <optional>
#include <variant>

#include "kv/storage/table.h"
#include "rdb/value_reader.h"

namespace kvorum::kv {

// A string, a collection, or a stream or a hash with field TTLs.
using RestoredValue = std::variant<Bytes, Packed, Large>;

// `info` is what rdb::read_value() has returned for it, and has nothing unsupported. The result is
// empty if the value is malformed, has no elements or has duplicates.
std::optional<RestoredValue> decode_rdb_value(Table& table, const rdb::EncodedValue& value,
                                              const rdb::ValueInfo& info, WallMs now);

}  // namespace kvorum::kv
