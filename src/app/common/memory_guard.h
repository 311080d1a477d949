// Turns a lack of memory for an input file into an error message.
#pragma once

#include <sys/resource.h>

#include <new>
#include <string>

#include "app/common/verbs.h"

namespace kvorum::app {

struct MemoryGuardOptions {
  int exit_code = kBadInput;
  // Makes allocations fail at the memory limit of the control group, where the kernel would kill
  // the process. That also counts the unused stacks of threads, and child processes inherit it.
  bool sets_limit = true;
};

// While it exists, a failed allocation ends the process with a message that names the file.
class MemoryGuard {
 public:
  explicit MemoryGuard(const std::string& file, const MemoryGuardOptions& options = {});
  ~MemoryGuard();
  MemoryGuard(const MemoryGuard&) = delete;
  MemoryGuard& operator=(const MemoryGuard&) = delete;

 private:
  rlimit previous_limit_{};
  std::new_handler previous_handler_;
};

}  // namespace kvorum::app
