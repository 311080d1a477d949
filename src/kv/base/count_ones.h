// The number of set bits in a string.
#pragma once

#include <cstdint>

#include "base/bytes.h"

namespace kvorum::kv {

std::uint64_t count_ones(ByteView bytes);

}  // namespace kvorum::kv
