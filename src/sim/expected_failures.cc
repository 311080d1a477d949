#include "sim/expected_failures.h"

#include <fmt/format.h>

#include <algorithm>

namespace kvorum::sim {
namespace {

constexpr Duration kRelayGivesUpAfter = 1600ms;

// The pub/sub load also subscribes at nodes outside the core.
bool waits_for_full_subscriber(const TimedOperation& operation, const ProgressCheck& check) {
  const auto is_full = [](const auto& one) { return one.second == PermanentFault::kFullDisk; };
  return operation.kind == TimedOperation::Kind::kPublish && operation.error.empty() &&
         operation.took <= check.limit(operation) + kRelayGivesUpAfter &&
         check.options().subscribers > 0 && std::ranges::any_of(check.outage().faults, is_full);
}

constexpr ExpectedFailure kExpectedFailures[] = {
    {"full subscriber", "A subscriber at a node whose disk is full", 20266,
     waits_for_full_subscriber},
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
