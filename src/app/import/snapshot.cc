#include "app/import/snapshot.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "app/import/temp_file.h"

namespace kvorum::app::importer {
namespace {

Result<Snapshot> copy_pipe(int file, const std::string& path, Console& console) {
  auto copy = TempFile::create();
  Result<void> copied = copy.map([](const TempFile&) {});
  Bytes buffer(rdb::Input::kProgressBytes, '\0');
  for (std::uint64_t total = 0; copied;) {
    const auto count = ::read(file, buffer.data(), buffer.size());
    if (count == 0) {
      return Snapshot::map(copy->descriptor());
    }
    if (count < 0 && errno != EINTR) {
      return fail(ErrorCode::kConfig, "{}: {}", path, std::strerror(errno));
    }
    const auto bytes = ByteView(buffer).substr(0, count < 0 ? 0 : static_cast<std::size_t>(count));
    console.progress("Reading", total += bytes.size(), 0);
    copied = console.check_interrupted().and_then([&] { return copy->append(bytes); });
  }
  return tl::unexpected(copied.error());
}

}  // namespace

Result<Snapshot> Snapshot::open(const std::string& path, Console& console) {
  const int file = path == "-" ? ::dup(STDIN_FILENO) : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) {
    return fail(ErrorCode::kConfig, "{}: {}", path, std::strerror(errno));
  }
  struct stat status {};
  auto snapshot = ::fstat(file, &status) == 0 && S_ISREG(status.st_mode)
                      ? map(file)
                      : copy_pipe(file, path, console);
  ::close(file);
  return snapshot;
}

Result<Snapshot> Snapshot::map(int file) {
  const auto size = ::lseek(file, 0, SEEK_END);
  if (size <= 0) {
    return Snapshot({});
  }
  const auto count = static_cast<std::size_t>(size);
  const void* const start = ::mmap(nullptr, count, PROT_READ, MAP_SHARED, file, 0);
  if (start == MAP_FAILED) {
    return fail(ErrorCode::kIo, "the snapshot cannot be mapped: {}", std::strerror(errno));
  }
  return Snapshot({static_cast<const char*>(start), count});
}

Snapshot::~Snapshot() {
  if (!bytes_.empty()) {
    ::munmap(const_cast<char*>(bytes_.data()), bytes_.size());
  }
}

rdb::ReadOptions Snapshot::read_options(Console& console, ByteView phase) const {
  return {.on_progress = [whole = bytes_, &console, phase](ByteView rest) {
    ::madvise(const_cast<char*>(whole.data()), whole.size(), MADV_DONTNEED);
    console.progress(phase, static_cast<std::uint64_t>(rest.data() - whole.data()), whole.size());
    return console.check_interrupted();
  }};
}

}  // namespace kvorum::app::importer
