// Preloaded into a server, this imitates a disk quota: the files in $QUOTA_DIRECTORY may take as
// many bytes as the file $QUOTA_FILE says. As with a real quota, statvfs() does not show it.
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace {

// Whether the file may grow to that size. Sets errno if not.
bool may_grow(int file, off_t size) {
  struct stat status = {};
  off_t left = 0;
  if (::fstat(file, &status) != 0 || size <= status.st_size ||
      !(std::ifstream(std::getenv("QUOTA_FILE")) >> left)) {
    return true;
  }
  left -= size - status.st_size;
  for (const auto& entry : std::filesystem::directory_iterator(std::getenv("QUOTA_DIRECTORY"))) {
    left -= ::stat(entry.path().c_str(), &status) == 0 ? status.st_size : 0;
  }
  errno = EDQUOT;
  return left >= 0;
}

}  // namespace

extern "C" {
ssize_t pwrite(int file, const void* bytes, size_t size, off_t offset) {
  return may_grow(file, offset + static_cast<off_t>(size))
             ? ::syscall(SYS_pwrite64, file, bytes, size, offset)
             : -1;
}
ssize_t pwrite64(int file, const void* bytes, size_t size, off_t offset) {
  return pwrite(file, bytes, size, offset);
}
int fallocate(int file, int mode, off_t offset, off_t size) {
  return may_grow(file, offset + size)
             ? static_cast<int>(::syscall(SYS_fallocate, file, mode, offset, size))
             : -1;
}
int fallocate64(int file, int mode, off_t offset, off_t size) {
  return fallocate(file, mode, offset, size);
}
}
