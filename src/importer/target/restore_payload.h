// The argument with which RESTORE writes a key of the source atomically.
#pragma once

#include <cstdint>
#include <optional>

#include "rdb/file_reader.h"

namespace kvorum::app::importer {

// A larger write can cause a leader election (docs/operating/limits.md, "Value size").
inline constexpr std::uint64_t kMaxRestoreBytes = std::uint64_t{64} << 20;

// Empty if the value is too large for a target with this command_memory_bytes. The value is encoded
// again, because RESTORE does not read all encodings of a file.
Result<std::optional<Bytes>> restore_payload(const rdb::Key& key,
                                             std::uint64_t command_memory_bytes,
                                             const rdb::ReadOptions& options);

}  // namespace kvorum::app::importer
