#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/ids.h"
#include "model/entry.h"

namespace kvorum::kv {

// A row whose value is on the disk alone: its key as the store has it, and its version. Of a chunk
// of a collection its digest stands for that, and `place` tells where it was.
struct ColdRow {
  Bytes key;
  Version version;
  std::uint64_t place = 0;
  std::uint64_t bytes = 0;  // of the value
};

}  // namespace kvorum::kv
