// Converts the keys of a stored checkpoint to the records of an RDB file.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/error.h"
#include "model/clock_offset.h"
#include "store/store.h"

namespace kvorum::kv {

struct ExportLimits {
  std::size_t piece_bytes = 0;
  // A large collection is converted in memory, which takes twice its size.
  std::size_t memory_bytes = 0;
  ClockOffset clock_offset = {};  // of the checkpoint
};

// Appends keys until `out` has the size of a piece. After the last key the cursor is invalid.
// Errors of the store are left in the cursor. Properties name what the records lack, and precede
// them all, so that rdb::leading_omission() finds them. One replaces the change feed, because
// importing it would write to a feed of that name. `digest` grows by what each key adds to
// Machine::digest().
Result<void> export_keys(store::RowCursor& cursor, const ExportLimits& limits, Bytes& out,
                         std::uint64_t* digest = nullptr);

}  // namespace kvorum::kv
