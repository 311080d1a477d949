// Turns a lack of memory for an input file into an error message.
#pragma once

#include <sys/resource.h>

#include <new>
#include <string>

namespace kvorum::app {

// While it exists, a failed allocation ends the process with kBadInput and a message that names the
// file. Allocations fail at the memory limit of the control group, where the kernel would kill the
// process. Child processes would inherit that limit.
class MemoryGuard {
 public:
  explicit MemoryGuard(const std::string& file);
  ~MemoryGuard();
  MemoryGuard(const MemoryGuard&) = delete;
  MemoryGuard& operator=(const MemoryGuard&) = delete;

 private:
  rlimit previous_limit_{};
  std::new_handler previous_handler_;
};

}  // namespace kvorum::app
