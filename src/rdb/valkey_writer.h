// Converts an exported RDB file for Valkey 9, which encodes the TTLs of hash fields differently.
#pragma once

#include <functional>

#include "rdb/file_reader.h"

namespace kvorum::rdb {

// Passes the new file to `write` in pieces. An error of `write` stops it.
Result<void> write_for_valkey(ByteView file, const ReadOptions& options,
                              const std::function<Result<void>(ByteView)>& write);

}  // namespace kvorum::rdb
