// A string above the target's maximum value size, such as a Bloom filter, is written and read in
// pieces. A sparse string is written in pieces too.
#pragma once

#include <functional>

#include "importer/target/target.h"
#include "kv/base/options.h"
#include "kv/storage/sparse_string.h"

namespace kvorum::app::importer {

inline constexpr std::size_t kStringPieceBytes = std::size_t{256} << 10;

// The layout of a sparse string in the target.
inline constexpr std::size_t kSparsePageBytes = kv::Table::kChunksPerPage * kv::kDefaultChunkBytes;
inline constexpr std::size_t kStoredPageBytes = kSparsePageBytes + kv::kPageOverheadBytes;
inline constexpr std::size_t kLongestDenseGap = kv::kDenseGapPages * kSparsePageBytes;

// Emits the SETRANGE commands that turn an empty string into `value`. The first writes the last
// byte, which makes the string sparse. The others skip zeros, whose pages then take no space.
void write_in_pieces(ByteView key, ByteView value, std::size_t max_value_bytes,
                     const std::function<void(Arguments)>& emit);

}  // namespace kvorum::app::importer
