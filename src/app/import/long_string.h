// A string above the target's maximum value size, such as a Bloom filter, is written and read in
// pieces.
#pragma once

#include <functional>

#include "app/import/target.h"

namespace kvorum::app::importer {

inline constexpr std::size_t kStringPieceBytes = std::size_t{256} << 10;

// Emits the SETRANGE commands that turn an empty string into `value`. They skip pages of zeros,
// which then take no space in the target.
void write_in_pieces(ByteView key, ByteView value, std::size_t max_value_bytes,
                     const std::function<void(Arguments)>& emit);

}  // namespace kvorum::app::importer
