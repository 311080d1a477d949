// Reads the compressed bitmaps of Redis, which have the portable 64-bit format of Roaring.
#pragma once

#include <cstdint>

#include "base/bytes.h"

namespace kvorum::rdb {

// Replaces `out` with a string of `size` bytes that has those bits, or only checks the input if
// `out` is null. Returns false if the input is malformed, or has a bit beyond that size.
bool expand_bitmap(ByteView compressed, std::uint64_t size, Bytes* out);

}  // namespace kvorum::rdb
