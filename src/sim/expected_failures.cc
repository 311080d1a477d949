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

bool is_late_by_at_most(const Timed& operation, const ProgressCheck& check, Duration excess) {
  return operation.error.empty() && operation.took <= check.limit(operation) + excess;
}

bool is_request(const Timed& operation) {
  return operation.kind == Timed::Kind::kRead || operation.kind == Timed::Kind::kWrite;
}

bool has_faulty_replica(const Timed& operation, const ProgressCheck& check, PermanentFault fault) {
  return std::ranges::any_of(operation.replicas,
                             [&](NodeId node) { return check.outage().has(node, fault); });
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

bool drops_late_read_index(const Timed& operation, const ProgressCheck& check) {
  return operation.kind == Timed::Kind::kRead && operation.round_trips > 0 && operation.leader &&
         check.is_local(operation) && has_code(operation.error, ErrorCode::kNoLeader) &&
         read_index_time(operation, check) + kLocalDelays >=
             std::chrono::milliseconds(check.options().election_ms);
}

// A request waits for the batch or the ReadIndex round before it, which takes as long as its own.
bool waits_for_earlier_round(const Timed& operation, const ProgressCheck& check) {
  return !operation.is_leaderless && operation.round_trips > 0 &&
         (is_request(operation) || operation.kind == Timed::Kind::kJob) &&
         is_late_by_at_most(operation, check, 2 * check.longest_round_trip());
}

bool asks_frozen_replica(const Timed& operation, const ProgressCheck& check) {
  return operation.is_leaderless && has_faulty_replica(operation, check, PermanentFault::kFrozen) &&
         !operation.has_replica() &&
         (operation.kind == Timed::Kind::kWrite ? has_code(operation.error, ErrorCode::kUnknown)
                                                : operation.error.empty());
}

bool fails_idle_consumer(const Timed& operation, const ProgressCheck& check) {
  return operation.kind == Timed::Kind::kIdleWait && !check.is_local(operation) &&
         has_code(operation.error, ErrorCode::kUnknown) &&
         check.outage().count_in_core(operation.replicas) < operation.replicas.size();
}

bool sends_one_chunk_at_a_time(const Timed& operation, const ProgressCheck& check) {
  return operation.kind >= Timed::Kind::kSnapshot &&
         is_late_by_at_most(
             operation, check,
             check.options().transfer_kb / kBusyChunkKb * check.longest_round_trip());
}

constexpr ExpectedFailure kExpectedFailures[] = {
    {"far leader", "With the default settings, linearizable reads can fail", 1,
     drops_late_read_index},
    {"serial rounds", "A few concurrent clients nearly double the latency", 1,
     waits_for_earlier_round},
    {"frozen replica", "A node that hangs with its connections open", 1, asks_frozen_replica},
    {"idle consumer", "When a leader crashes, idle workers", 1, fails_idle_consumer},
    {"slow transfer", "A snapshot crosses a long link very slowly", 1, sends_one_chunk_at_a_time},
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
