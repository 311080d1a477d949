#include "psync/temp_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

namespace kvorum::app::importer {

std::string temp_directory() {
  const char* const named = std::getenv("TMPDIR");
  return named != nullptr && *named != '\0' ? named : "/var/tmp";  // /tmp is often in memory
}

namespace {

std::unexpected<Error> temp_file_error() {
  const std::string reason = std::strerror(errno);
  return fail(ErrorCode::kIo, "a temporary file in {}: {}; set TMPDIR to another directory",
              temp_directory(), reason);
}

}  // namespace

Result<TempFile> TempFile::create() {
  auto path = temp_directory() + "/kvorum-import-" + std::string(6, 'X');
  const int file = ::mkostemp(path.data(), O_CLOEXEC);
  if (file < 0) {
    return temp_file_error();
  }
  ::unlink(path.c_str());
  return TempFile(file);
}

TempFile::~TempFile() {
  if (file_ >= 0) {
    ::close(file_);
  }
}

Result<void> TempFile::append(ByteView bytes) {
  while (!bytes.empty()) {
    const auto count = ::write(file_, bytes.data(), bytes.size());
    if (count < 0) {
      return temp_file_error();
    }
    bytes.remove_prefix(static_cast<std::size_t>(count));
  }
  return {};
}

Result<Bytes> TempFile::consume(std::uint64_t offset, std::size_t count) {
  constexpr std::uint64_t kFreedBytes = std::uint64_t{4} << 20;
  Bytes bytes(count, '\0');
  if (::pread(file_, bytes.data(), count, static_cast<off_t>(offset)) !=
      static_cast<ssize_t>(count)) {
    return temp_file_error();
  }
  const auto first = offset / kFreedBytes * kFreedBytes;
  if (const auto end = (offset + count) / kFreedBytes * kFreedBytes; end > first) {
    // A file system that cannot do this only needs more space.
    ::fallocate(file_, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, static_cast<off_t>(first),
                static_cast<off_t>(end - first));
  }
  return bytes;
}

}  // namespace kvorum::app::importer
