// An RDB file or append-only file that the import reads several times. It is mapped, and pages that
// were read are given back, so that its size does not determine the memory use.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "psync/console.h"
#include "rdb/input.h"

namespace kvorum::app::importer {

class Snapshot {
 public:
  // "-" is standard input. A pipe, or the content of a gzip file, is copied to a temporary file.
  // Copying ends early if `is_expected` rejects the first 2 MiB, so the caller must refuse them
  // too.
  using Filter = bool (*)(ByteView head);
  static Result<Snapshot> open(const std::string& path, Console& console,
                               Filter is_expected = nullptr);
  // The descriptor may be closed afterwards.
  static Result<Snapshot> map(int file);
  Snapshot(Snapshot&& other) noexcept : bytes_(std::exchange(other.bytes_, {})) {}
  ~Snapshot();

  ByteView bytes() const { return bytes_; }

 private:
  explicit Snapshot(ByteView bytes) : bytes_(bytes) {}

  ByteView bytes_;
};

// Options for reading these snapshots in order. They show the progress under that literal, and stop
// the reader at a signal.
rdb::ReadOptions read_options(std::vector<ByteView> snapshots, Console& console, ByteView phase);

}  // namespace kvorum::app::importer
