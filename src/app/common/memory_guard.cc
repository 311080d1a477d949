#include "app/common/memory_guard.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "app/common/host/memory_share.h"
#include "base/sanitized.h"
#include "base/shown_text.h"

namespace kvorum::app {
namespace {

// Prepared in advance, because the handler has no arguments and cannot allocate.
struct OutOfMemoryExit {
  std::string message;
  int code = kBadInput;
};

OutOfMemoryExit& out_of_memory_exit() {
  static OutOfMemoryExit exit;
  return exit;
}

[[noreturn]] void exit_out_of_memory() {
  std::fflush(stdout);
  std::fputs(out_of_memory_exit().message.c_str(), stderr);
  std::_Exit(out_of_memory_exit().code);
}

}  // namespace

MemoryGuard::MemoryGuard(const std::string& file, const MemoryGuardOptions& options) {
  const auto allowed = allowed_memory();
  const auto bytes = std::min(allowed == 0 ? UINT64_MAX : allowed, address_space_limit());
  out_of_memory_exit().code = options.exit_code;
  out_of_memory_exit().message =
      fmt::format("kvorum: {}: too large for the {} MiB of memory that this process may use\n",
                  printable(file), bytes >> 20);
  previous_handler_ = std::set_new_handler(exit_out_of_memory);
  ::getrlimit(RLIMIT_DATA, &previous_limit_);
  if (options.sets_limit && !kSanitized) {  // a sanitizer maps terabytes
    const rlimit limit{bytes, previous_limit_.rlim_max};
    ::setrlimit(RLIMIT_DATA, &limit);
  }
}

MemoryGuard::~MemoryGuard() {
  ::setrlimit(RLIMIT_DATA, &previous_limit_);
  std::set_new_handler(previous_handler_);
}

}  // namespace kvorum::app
