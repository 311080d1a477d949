#include "sim/expected_failures.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "sim/errors.h"

namespace kvorum::sim {
namespace {

using Timed = TimedOperation;

constexpr Duration kLocalDelays = 5ms;  // beyond the distances
constexpr std::int64_t kBusyChunkKb = 32;
constexpr Duration kBackupStartTime = 3s;
constexpr int kBackupPartitions = 22;  // of all keyspaces of a liveness run

bool is_late_by_at_most(const Timed& operation, const ProgressCheck& check, Duration excess) {
  return operation.error.empty() && operation.took <= check.limit(operation) + excess;
}

bool is_request(const Timed& operation) {
  return operation.kind == Timed::Kind::kRead || operation.kind == Timed::Kind::kWrite;
}

// From the node to the leader, from there to a majority in the core, and back.
Duration read_index_time(const Timed& operation, const ProgressCheck& check) {
  std::vector<Duration> times;
  for (const auto node : operation.replicas) {
    if (node == operation.leader || check.outage().is_in_core(node)) {
      times.push_back(round_trip(check.options(), operation.leader, node));
    }
  }
  std::ranges::sort(times);
  return round_trip(check.options(), operation.node, operation.leader) +
         times.at(operation.majority() - 1);
}

// The follower asks again, so a read succeeds late if one answer happens to be faster.
bool drops_late_read_index(const Timed& operation, const ProgressCheck& check) {
  return operation.kind == Timed::Kind::kRead && operation.round_trips > 0 && operation.leader &&
         check.is_local(operation) &&
         (operation.error.empty() || has_code(operation.error, ErrorCode::kNoLeader)) &&
         read_index_time(operation, check) + kLocalDelays >=
             std::chrono::milliseconds(check.options().election_ms);
}

// A request waits for the batch or the ReadIndex round before it, which takes as long as its own.
bool waits_for_earlier_round(const Timed& operation, const ProgressCheck& check) {
  return !operation.is_leaderless && operation.round_trips > 0 &&
         (is_request(operation) || operation.kind == Timed::Kind::kJob) &&
         is_late_by_at_most(operation, check, 2 * check.longest_round_trip());
}

bool cannot_reach_leader(const Timed& operation, const ProgressCheck& check) {
  return operation.node == check.outage().link_end && check.is_local(operation) &&
         check.outage().has(operation.leader, PermanentFault::kBrokenLink) &&
         (has_code(operation.error, ErrorCode::kNoLeader) || operation.kind == Timed::Kind::kJob);
}

bool keeps_unreachable_leader(const Timed& operation, const ProgressCheck& check) {
  return cannot_reach_leader(operation, check) &&
         std::ranges::any_of(check.outage().faults,
                             [](const auto& one) { return one.second == PermanentFault::kDead; });
}

bool isolates_learner(const Timed& operation, const ProgressCheck& check) {
  return cannot_reach_leader(operation, check) && !operation.has_replica();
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
    {"serial rounds", "A few concurrent clients nearly double the latency", 13,
     waits_for_earlier_round},
    {"far leader", "With the default settings, linearizable reads can fail", 13,
     drops_late_read_index},
    {"unreachable leader", "While a node is down, a broken link", 25, keeps_unreachable_leader},
    {"isolated learner", "A learner whose link to the leader is broken", 107, isolates_learner},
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
