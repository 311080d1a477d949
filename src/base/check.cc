#include "base/check.h"

#include <cstdio>
#include <cstdlib>
#include <utility>

namespace kvorum {
namespace {

thread_local const std::string* context = nullptr;

}  // namespace

CheckContext::CheckContext(std::string line) : line_(std::move(line)), outer_(context) {
  context = &line_;
}

CheckContext::~CheckContext() { context = outer_; }

namespace check_detail {

void abort_with(const char* file, int line, const char* expression, fmt::string_view detail,
                fmt::format_args args) noexcept {
  std::fprintf(stderr, "%s:%d: broken invariant: %s (%s)\n", file, line, expression,
               fmt::vformat(detail, args).c_str());
  if (context != nullptr) {
    std::fprintf(stderr, "  %s\n", context->c_str());
  }
  std::fflush(stderr);
  std::abort();
}

}  // namespace check_detail
}  // namespace kvorum
