#include "sim/loads/liveness/expected_failures.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace kvorum::sim {
namespace {

constexpr std::array<ExpectedFailure, 0> kExpectedFailures = {};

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
