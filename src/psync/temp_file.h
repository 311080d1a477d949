// A file without a name in TMPDIR. One thread may append to it while another reads.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "base/bytes.h"
#include "base/error.h"

namespace kvorum::app::importer {

std::string temp_directory();

class TempFile {
 public:
  static Result<TempFile> create();
  TempFile(TempFile&& other) noexcept : file_(std::exchange(other.file_, -1)) {}
  ~TempFile();

  Result<void> append(ByteView bytes);
  // Returns bytes that were appended, and frees the disk space of these and all earlier ones.
  Result<Bytes> consume(std::uint64_t offset, std::size_t count);
  int descriptor() const { return file_; }

 private:
  explicit TempFile(int file) : file_(file) {}

  int file_;
};

}  // namespace kvorum::app::importer
