#include "app/server/open_files.h"

#include <sys/stat.h>

#include <filesystem>
#include <optional>
#include <system_error>

namespace kvorum::app {
namespace {

constexpr const char* kDescriptorDirectory = "/proc/self/fd";

// Listing thousands of descriptors holds up the event loop. Since Linux 6.2, the directory's size
// is their number.
std::optional<std::int64_t> count_descriptors() {
  if (struct stat status{}; stat(kDescriptorDirectory, &status) == 0 && status.st_size > 0) {
    return status.st_size;
  }
  std::error_code failed;
  std::filesystem::directory_iterator file(kDescriptorDirectory, failed);
  std::int64_t files = -1;  // the listing has a descriptor of its own
  for (; !failed && file != std::filesystem::directory_iterator(); file.increment(failed)) {
    ++files;
  }
  return failed ? std::nullopt : std::optional(files);  // it fails when no descriptor is left
}

}  // namespace

std::uint64_t OpenFiles::count(Time now) {
  if (now < valid_until_) {
    return listed_;
  }
  if (const auto files = count_descriptors()) {
    listed_ = static_cast<std::uint64_t>(*files);
    valid_until_ = now + *files * kReusePerFile;
  }
  return listed_;
}

}  // namespace kvorum::app
