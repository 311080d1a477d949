// The faults of the server that liveness runs find and tolerate. Each has an entry in
// docs/known-issues.md. Once a fault is fixed, liveness_test.cc fails until its row is deleted.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "sim/loads/liveness/progress_check.h"

namespace kvorum::sim {

struct ExpectedFailure {
  std::string_view name;
  std::string_view known_issue;  // how its entry begins
  std::string_view witness;      // arguments of --set with which almost any seed shows it
  // As narrow as the cause allows, so that it hides no other fault.
  bool (*matches)(const TimedOperation& operation, const ProgressCheck& check);
};

std::span<const ExpectedFailure> expected_failures();
// For an operation that failed or was late. Null if none explains it.
const ExpectedFailure* find_expected_failure(const TimedOperation& operation,
                                             const ProgressCheck& check);
// In the summary of a run.
std::string count_name(const ExpectedFailure& failure);

}  // namespace kvorum::sim
