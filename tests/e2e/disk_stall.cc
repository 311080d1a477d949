// Preloaded into a server, this imitates a stalled disk: a sync does not return while another
// process holds an exclusive lock on the file $STALL_FILE.
#include <fcntl.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>

namespace {

int sync_when_unlocked(long call, int file) {
  const char* const path = std::getenv("STALL_FILE");
  if (const int lock = path != nullptr ? ::open(path, O_RDONLY | O_CLOEXEC) : -1; lock >= 0) {
    ::flock(lock, LOCK_SH);
    ::close(lock);
  }
  return static_cast<int>(::syscall(call, file));
}

}  // namespace

extern "C" {
int fsync(int file) { return sync_when_unlocked(SYS_fsync, file); }
int fdatasync(int file) { return sync_when_unlocked(SYS_fdatasync, file); }
}
