#pragma once

#include <cstdint>

#include "model/entry.h"

namespace kvorum::kv {

// Rows that one kScan or kDump looks at, however many it is asked for, so that no read takes long.
inline constexpr std::int64_t kScanRows = 4096;

// Of a row that was read; version 0: there was none.
struct RowRead {
  Version version;
  std::uint32_t tag = 0;  // model/command.h
};

}  // namespace kvorum::kv
