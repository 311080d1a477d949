#include "sim/expected_failures.h"

#include <fmt/format.h>

#include <algorithm>

#include "sim/errors.h"

namespace kvorum::sim {
namespace {

using Timed = TimedOperation;

constexpr std::int64_t kBusyChunkKb = 32;
constexpr Duration kBackupStartTime = 3s;
constexpr int kBackupPartitions = 22;  // of all keyspaces of a liveness run

bool is_late_by_at_most(const Timed& operation, const ProgressCheck& check, Duration excess) {
  return operation.error.empty() && operation.took <= check.limit(operation) + excess;
}

Duration time_of_single_chunks(const ProgressCheck& check) {
  return check.options().transfer_kb / kBusyChunkKb * check.longest_round_trip();
}

bool sends_one_chunk_at_a_time(const Timed& operation, const ProgressCheck& check) {
  return (operation.kind == Timed::Kind::kSnapshot || operation.kind == Timed::Kind::kMove) &&
         is_late_by_at_most(operation, check, time_of_single_chunks(check));
}

// It also waits for seconds before its first piece, and reads one partition after another.
bool reads_one_piece_at_a_time(const Timed& operation, const ProgressCheck& check) {
  const auto fixed_time = kBackupStartTime + kBackupPartitions * check.longest_round_trip();
  return operation.kind == Timed::Kind::kBackup &&
         is_late_by_at_most(operation, check, fixed_time + time_of_single_chunks(check));
}

constexpr ExpectedFailure kExpectedFailures[] = {
    {"slow transfer", "A snapshot crosses a long link very slowly", 5, sends_one_chunk_at_a_time},
    {"slow backup", "A backup across regions is slow", 8, reads_one_piece_at_a_time},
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
