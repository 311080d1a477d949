#include "app/server/open_files.h"

#include <sys/stat.h>

#include <filesystem>
#include <system_error>

namespace kvorum::app {
namespace {

constexpr const char* kDescriptorDirectory = "/proc/self/fd";

}  // namespace

std::uint64_t OpenFiles::count(Time now) {
  struct stat directory {};
  const bool has_count = stat(kDescriptorDirectory, &directory) == 0 && directory.st_size > 0;
  return has_count ? static_cast<std::uint64_t>(directory.st_size) : count_by_listing(now);
}

std::uint64_t OpenFiles::count_by_listing(Time now) {
  if (now < valid_until_) {
    return listed_;
  }
  std::error_code failed;
  std::filesystem::directory_iterator file(kDescriptorDirectory, failed);
  std::int64_t files = -1;  // the listing has a descriptor of its own
  for (; !failed && file != std::filesystem::directory_iterator(); file.increment(failed)) {
    ++files;
  }
  if (!failed) {  // it fails when no descriptor is left
    listed_ = static_cast<std::uint64_t>(files);
    valid_until_ = now + files * kReusePerFile;
  }
  return listed_;
}

}  // namespace kvorum::app
