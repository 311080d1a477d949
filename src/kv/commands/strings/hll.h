// HyperLogLog strings, outside of commands.
#pragma once

#include <span>

#include "base/bytes.h"

namespace kvorum::kv {

inline constexpr ByteView kSketchMagic = "HYLL";

// Whether both are valid and have the same registers, in the dense or the sparse representation.
bool is_same_sketch(ByteView first, ByteView second);
// The sketch of the union. One that is invalid adds nothing.
Bytes unite_sketches(ByteView first, std::span<const ByteView> others);

}  // namespace kvorum::kv
