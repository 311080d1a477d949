// The size of random tests. `./dev test` runs them short. `./dev test processes` runs those of a
// library's LONG_TESTS again, with KVORUM_LONG_TESTS set.
#pragma once

#include <cstdlib>

#include "base/sanitized.h"

namespace kvorum {

inline bool is_long_run() { return std::getenv("KVORUM_LONG_TESTS") != nullptr; }

// A sanitizer makes even the short run take long.
template <class Count>
Count test_size(Count in_short_run, Count in_long_run) {
  return is_long_run() && !kSanitized ? in_long_run : in_short_run;
}

}  // namespace kvorum

// For a test that needs its full size to prove anything.
#define SKIP_UNLESS_LONG_RUN()                         \
  if (!::kvorum::is_long_run()) {                      \
    GTEST_SKIP() << "set KVORUM_LONG_TESTS to run it"; \
  }
