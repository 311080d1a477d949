// Reads a long run of records on a second thread, so that reading, merging and decompressing the
// tables overlaps with the caller's work on each record.
#pragma once

#include <cstddef>
#include <memory>

#include "store/store.h"

namespace kvorum::store {

inline constexpr std::size_t kReadAheadBatchBytes = std::size_t{256} << 10;
// This many are read before the thread starts, and it stays at most this many ahead.
inline constexpr std::size_t kReadAheadBatches = 4;

// Yields what `source` yields. An error of the source appears after the records before it.
std::unique_ptr<RowCursor> read_ahead(std::unique_ptr<RowCursor> source, LoadProgress& progress);

}  // namespace kvorum::store
