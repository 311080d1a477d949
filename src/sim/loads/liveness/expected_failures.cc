#include "sim/loads/liveness/expected_failures.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "raft/raft.h"
#include "sim/drills/timed_transfer.h"

namespace kvorum::sim {
namespace {

// Whether one append occupies a link for longer than the election timeout.
bool has_slow_links(const Options& options) {
  const auto append_kb = static_cast<std::int64_t>(raft::Options().append_bytes >> 10);
  return options.bandwidth_kb != 0 && 1000 * append_kb / options.bandwidth_kb > options.election_ms;
}

// Without a memory budget, the leader has the log in memory and asks what has arrived.
bool is_log_resent(const TimedOperation& operation, const ProgressCheck& check) {
  return operation.kind == TimedOperation::Kind::kCatchUp && has_slow_links(check.options()) &&
         operation.error.starts_with(kTooManyBytes) && check.options().memory_budget != 0;
}

// After an election, the values fail or are late.
bool is_long_write_interrupted(const TimedOperation& operation, const ProgressCheck& check) {
  return operation.kind == TimedOperation::Kind::kValueWrite && has_slow_links(check.options()) &&
         operation.elections > 0 &&
         (operation.error.empty() || operation.error.starts_with("UNKNOWN") ||
          operation.error.starts_with("NOLEADER"));
}

constexpr std::array kExpectedFailures = {
    ExpectedFailure{"log resent over a slow link",
                    "Over a slow link, a follower may never catch up from the log",
                    "corner=distant-values bandwidth_kb=1220 transfer=6 memory_budget=16mb",
                    is_log_resent},
    ExpectedFailure{
        "long writes over a slow link", "Over a slow link, large writes can cause elections",
        "corner=distant-values bandwidth_kb=1220 transfer_kb=2048", is_long_write_interrupted},
};

}  // namespace

std::span<const ExpectedFailure> expected_failures() { return kExpectedFailures; }

const ExpectedFailure* find_expected_failure(const TimedOperation& operation,
                                             const ProgressCheck& check) {
  const auto* found = std::ranges::find_if(kExpectedFailures, [&](const ExpectedFailure& failure) {
    return failure.matches(operation, check);
  });
  return found == std::end(kExpectedFailures) ? nullptr : found;
}

std::string count_name(const ExpectedFailure& failure) {
  return fmt::format("expected: {}", failure.name);
}

}  // namespace kvorum::sim
