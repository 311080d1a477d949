#include "app/cli/random_requests.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <thread>

#include "app/common/draw.h"
#include "app/common/verbs.h"
#include "base/prng.h"

namespace kvorum::app {
namespace {

constexpr int kRandomRequests = 10;
constexpr ByteView kRandomKeys = "abcd";
constexpr Duration kShortestRandomPause = 500ms;
constexpr std::uint64_t kRandomPauseRangeMs = 1000;

}  // namespace

int run_random_requests(CliSession& session) {
  Prng random(draw());
  int exit_code = kOk;
  for (int number = 0; number < kRandomRequests; ++number) {
    if (number > 0) {
      std::this_thread::sleep_for(kShortestRandomPause + random.below(kRandomPauseRangeMs) * 1ms);
    }
    const char key = kRandomKeys[random.below(kRandomKeys.size())];
    // Each value is written once, so that a checker knows which write a read has seen.
    const auto line = random.below(2) == 0 ? fmt::format("get {}", key)
                                           : fmt::format("put {} {}.{}", key, ::getpid(), number);
    fmt::print("{}: ", line);
    const auto result = session.run_line(line, {});
    std::fflush(stdout);
    if (result == LineResult::kNoNode) {
      return kFailed;
    }
    exit_code = result == LineResult::kDone ? exit_code : kFailed;
  }
  return exit_code;
}

}  // namespace kvorum::app
