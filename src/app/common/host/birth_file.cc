#include "app/common/host/birth_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <system_error>
#include <utility>

#include "app/common/files.h"

namespace kvorum::app {
namespace {

std::string birth_time_of(const std::string& file) {
  struct statx status{};
  if (::statx(AT_FDCWD, file.c_str(), 0, STATX_BTIME, &status) != 0 ||
      (status.stx_mask & STATX_BTIME) == 0) {
    return "unknown\n";
  }
  return fmt::format("{}.{:09}\n", auto(status.stx_btime.tv_sec), auto(status.stx_btime.tv_nsec));
}

}  // namespace

bool is_copied_directory(const std::string& path) {
  const auto file = path + "/BIRTH";
  const auto recorded = read_file(file);
  return recorded && *recorded != birth_time_of(file);
}

// The directory needs no sync, because the previous file is as good after a crash.
Result<void> renew_birth_file(const std::string& path) {
  const auto file = path + "/BIRTH";
  const auto partial = file + ".new";
  ::unlink(partial.c_str());
  const int descriptor = ::open(partial.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (descriptor < 0) {
    return fail(ErrorCode::kIo, "{}: {}", partial, std::generic_category().message(errno));
  }
  const auto text = birth_time_of(partial);
  const bool is_written =
      std::cmp_equal(::write(descriptor, text.data(), text.size()), text.size()) &&
      ::fsync(descriptor) == 0 && ::rename(partial.c_str(), file.c_str()) == 0;
  const int error = errno;
  ::close(descriptor);
  if (!is_written) {
    return fail(ErrorCode::kIo, "{}: {}", file, std::generic_category().message(error));
  }
  // Otherwise every restart would look like a copy.
  if (birth_time_of(file) != text) {
    ::unlink(file.c_str());
    return fail(ErrorCode::kIo, "the file system of {} does not keep birth times", path);
  }
  return {};
}

}  // namespace kvorum::app
