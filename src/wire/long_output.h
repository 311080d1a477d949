// Lets a connection send a long value from where it is stored, without a copy in its output.
#pragma once

#include <cstddef>
#include <functional>

#include "base/bytes.h"

namespace kvorum::wire {

inline constexpr std::size_t kLongOutputBytes = std::size_t{16} << 10;

// Gets a value of at least that size, and the bytes that end it. Either it sends or appends both,
// behind what is in the output, or it writes nothing and returns false.
using LongOutput = std::function<bool(ByteView value, ByteView end)>;

}  // namespace kvorum::wire
