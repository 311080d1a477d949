// Reads the commands of an append-only file (AOF).
#pragma once

#include <functional>

#include "importer/target/target.h"
#include "rdb/input.h"

namespace kvorum::app::importer {

// Whether a file begins with a command or an annotation, and not with a snapshot.
inline bool begins_with_command(ByteView file) {
  return file.starts_with('*') || file.starts_with('#');
}

// Reads from `offset`, and returns where the last complete command or transaction ends. A crash can
// leave an incomplete one behind that. An error of the callback stops the reader.
Result<std::size_t> read_commands(ByteView file, std::size_t offset,
                                  const rdb::ReadOptions& options,
                                  const std::function<Result<void>(Arguments)>& on_command);

}  // namespace kvorum::app::importer
