// Writes values in Redis' RDB format, for DUMP and for snapshot files.
#pragma once

#include "kv/storage/large.h"
#include "rdb/format.h"
#include "rdb/value.h"

namespace kvorum::kv {

rdb::Kind rdb_kind(Type type);
// The encoding that put_rdb_value() writes. `large` is null for a value that is not in chunks.
rdb::Encoding rdb_encoding(Type type, const Large* large);

// Appends a collection, a stream or the pages of a string, without the byte of its encoding.
void put_rdb_value(Bytes& out, rdb::Kind kind, const Elements& elements);

}  // namespace kvorum::kv
