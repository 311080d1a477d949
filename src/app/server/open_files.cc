#include "app/server/open_files.h"

#include <filesystem>
#include <system_error>

namespace kvorum::app {

std::uint64_t OpenFiles::count(Time now) {
  if (now < valid_until_) {
    return listed_;
  }
  std::error_code failed;
  std::filesystem::directory_iterator file("/proc/self/fd", failed);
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
