// An open file of a history. Errors are kIo, and name the file.
#pragma once

#include <cstdint>
#include <filesystem>
#include <utility>

#include "base/bytes.h"
#include "base/error.h"

namespace kvorum::history {

// Part of the name of a file that is not complete yet.
inline constexpr ByteView kPartialMark = ".partial";

class File {
 public:
  // Takes the flags of open(2). Only its owner may read a new file.
  static Result<File> open(const std::filesystem::path& path, int flags);
  File(std::filesystem::path path, int descriptor)
      : path_(std::move(path)), descriptor_(descriptor) {}
  File(File&& other) noexcept
      : path_(std::move(other.path_)), descriptor_(std::exchange(other.descriptor_, -1)) {}
  File& operator=(File&& other) noexcept {
    std::swap(path_, other.path_);
    std::swap(descriptor_, other.descriptor_);
    return *this;
  }
  ~File();

  const std::filesystem::path& path() const { return path_; }
  Result<std::uint64_t> size() const;
  // Replaces `out`, which is shorter than `count` only at the end of the file.
  Result<void> read(std::uint64_t offset, std::size_t count, Bytes& out) const;
  // Also syncs.
  Result<void> write(std::uint64_t offset, ByteView bytes);
  Result<void> truncate(std::uint64_t size);
  // Also syncs the directory.
  Result<void> rename(const std::filesystem::path& to);
  // False: another open file has the lock.
  Result<bool> try_lock();

 private:
  Result<void> check(bool succeeded) const;

  std::filesystem::path path_;
  int descriptor_;
};

}  // namespace kvorum::history
