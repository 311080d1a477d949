#include "history/file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

namespace kvorum::history {

Result<File> File::open(const std::filesystem::path& path, int flags) {
  File file(path, -1);
  file.descriptor_ = ::open(path.c_str(), flags | O_CLOEXEC, S_IRUSR | S_IWUSR);
  return file.check(file.descriptor_ >= 0).transform([&] { return std::move(file); });
}

File::~File() {
  if (descriptor_ >= 0) {
    ::close(descriptor_);
  }
}

Result<void> File::check(bool succeeded) const {
  if (succeeded) {
    return {};
  }
  const auto cause = std::generic_category().message(errno);
  return fail(ErrorCode::kIo, "{}: {}", path_.string(), cause);
}

Result<std::uint64_t> File::size() const {
  struct stat status{};
  return check(::fstat(descriptor_, &status) == 0).transform([&] {
    return static_cast<std::uint64_t>(status.st_size);
  });
}

Result<void> File::read(std::uint64_t offset, std::size_t count, Bytes& out) const {
  out.resize(count);
  std::size_t done = 0;
  ssize_t step = 1;
  while (done < count && step > 0) {
    step = ::pread(descriptor_, out.data() + done, count - done, static_cast<off_t>(offset + done));
    done += step > 0 ? static_cast<std::size_t>(step) : 0;
  }
  out.resize(done);
  return check(step >= 0);
}

Result<void> File::write(std::uint64_t offset, ByteView bytes) {
  while (!bytes.empty()) {
    const auto step = ::pwrite(descriptor_, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (step < 0) {
      return check(false);
    }
    bytes.remove_prefix(static_cast<std::size_t>(step));
    offset += static_cast<std::uint64_t>(step);
  }
  return check(::fdatasync(descriptor_) == 0);
}

Result<void> File::truncate(std::uint64_t size) {
  return check(::ftruncate(descriptor_, static_cast<off_t>(size)) == 0 &&
               ::fsync(descriptor_) == 0);
}

Result<void> File::rename(const std::filesystem::path& to) {
  return check(::rename(path_.c_str(), to.c_str()) == 0)
      .and_then([&] {
        path_ = to;
        return open(to.has_parent_path() ? to.parent_path() : ".", O_RDONLY | O_DIRECTORY);
      })
      .and_then([](const File& parent) { return parent.check(::fsync(parent.descriptor_) == 0); });
}

Result<bool> File::try_lock() {
  const bool is_locked = ::flock(descriptor_, LOCK_EX | LOCK_NB) == 0;
  return check(is_locked || errno == EWOULDBLOCK).transform([&] { return is_locked; });
}

}  // namespace kvorum::history
