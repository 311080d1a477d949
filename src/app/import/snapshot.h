// An RDB file that the import reads several times. It is mapped, and pages that were read are given
// back, so that its size does not determine the memory use.
#pragma once

#include <string>
#include <utility>

#include "app/import/console.h"
#include "rdb/input.h"

namespace kvorum::app::importer {

class Snapshot {
 public:
  // "-" is standard input. That, or a pipe, is copied to a temporary file.
  static Result<Snapshot> open(const std::string& path, Console& console);
  // The descriptor may be closed afterwards.
  static Result<Snapshot> map(int file);
  Snapshot(Snapshot&& other) noexcept : bytes_(std::exchange(other.bytes_, {})) {}
  ~Snapshot();

  ByteView bytes() const { return bytes_; }
  // Options that show the progress under that literal, and stop the reader at a signal.
  rdb::ReadOptions read_options(Console& console, ByteView phase) const;

 private:
  explicit Snapshot(ByteView bytes) : bytes_(bytes) {}

  ByteView bytes_;
};

}  // namespace kvorum::app::importer
