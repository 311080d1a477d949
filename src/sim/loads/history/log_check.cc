#include "sim/loads/history/log_check.h"

#include <fmt/format.h>

#include <algorithm>

namespace kvorum::sim {
namespace {

constexpr std::int64_t kAccurateClockMs = 50;
// A replica's log clock can be ahead of its leader's, on top of the error of the wall clocks.
constexpr std::int64_t kConfirmationSlackMs = kAccurateClockMs + 100;

constexpr const char* kReadsCommittedLog = "a follower reads the committed log";
constexpr const char* kConfirmsState = "a confirmation has the state of its index";
constexpr const char* kCoversWrites = "a confirmation covers acknowledged writes";

}  // namespace

bool has_accurate_clocks(Cluster& cluster) {
  return cluster.timestamps().error_limit_ms() <= kAccurateClockMs &&
         !cluster.watch().has_clock_step();
}

void LogCheck::fail(const LogRead& read, const char* invariant, const std::string& why) {
  cluster_.fail(
      Failure::kSafety, invariant,
      fmt::format("for partition {}, node {} {}", read.partition.value(), read.node.value(), why));
}

void LogCheck::check(const LogRead& read, const node::LogPiece& piece) {
  check_entries(read, piece);
  if (piece.confirmation) {
    check_state(read, piece);
    check_coverage(read, *piece.confirmation);
  }
}

void LogCheck::check_entries(const LogRead& read, const node::LogPiece& piece) {
  const auto& watch = cluster_.watch();
  auto cursor = read.after.value_or(piece.last);
  const auto* before = watch.committed_entry(read.partition, cursor.index);
  if (cursor.index && (before == nullptr || before->term != cursor.term)) {
    return fail(read, kReadsCommittedLog,
                fmt::format("continues after entry {} of term {}, which is not committed",
                            cursor.index.value(), cursor.term.value()));
  }
  for (Reader reader(piece.entries); !reader.rest().empty();) {
    const auto entry = decode_entry(reader);
    const auto* committed = watch.committed_entry(read.partition, cursor.index.next());
    if (!reader.ok() || entry.index != cursor.index.next() || committed == nullptr ||
        committed->term != entry.term ||
        (committed->sum && *committed->sum != Watch::sum_of(entry))) {
      return fail(
          read, kReadsCommittedLog,
          fmt::format("returns entry {} of term {}, which is not the committed one after {}",
                      entry.index.value(), entry.term.value(), cursor.index.value()));
    }
    cursor = {entry.index, entry.term, entry.stamp};
    ++counts_["log entries read"];
  }
  if (cursor != piece.last) {
    fail(read, kReadsCommittedLog,
         fmt::format("returns a cursor at {} that is not that of its last entry, {}",
                     piece.last.index.value(), cursor.index.value()));
  }
}

void LogCheck::check_state(const LogRead& read, const node::LogPiece& piece) {
  const auto& watch = cluster_.watch();
  const auto& confirmation = *piece.confirmation;
  const auto index = confirmation.index;
  if (index != piece.last.index) {
    return fail(read, kConfirmsState,
                fmt::format("confirms entry {}, but its entries end at {}", index.value(),
                            piece.last.index.value()));
  }
  if (const auto* next = watch.committed_entry(read.partition, index.next());
      next != nullptr && next->continues_series) {
    return fail(read, kConfirmsState,
                fmt::format("confirms entry {}, inside a series", index.value()));
  }
  // A state with a later log time may already lack keys that the next entry expires.
  const auto* state = watch.state_at(read.partition, index);
  if (state == nullptr || state->log_time > piece.last.stamp) {
    return;
  }
  ++counts_["log digests compared"];
  if (confirmation.digest != state->digest || confirmation.keys != state->keys) {
    fail(read, kConfirmsState,
         fmt::format("confirms entry {} with {} keys and digest {:016x}; the replicas had {} and "
                     "{:016x}",
                     index.value(), confirmation.keys, confirmation.digest, state->keys,
                     state->digest));
  }
}

void LogCheck::check_coverage(const LogRead& read, const node::LogConfirmation& confirmation) {
  auto covered_until = read.sent;
  if (has_accurate_clocks(cluster_)) {
    ++counts_["log times checked"];
    const auto ahead_ms = confirmation.time - Timestamps::true_time(cluster_.now());
    if (ahead_ms > kConfirmationSlackMs) {
      return fail(read, kCoversWrites, fmt::format("confirms a time {} ms ahead", ahead_ms));
    }
    covered_until =
        std::max(covered_until, cluster_.now() + (ahead_ms - kConfirmationSlackMs) * 1ms);
  }
  const auto* next = cluster_.watch().committed_entry(read.partition, confirmation.index.next());
  if (next != nullptr && next->applied_at < covered_until) {
    fail(read, kCoversWrites,
         fmt::format("confirms entry {} as of {} ms; a node applied the next one at {} ms",
                     confirmation.index.value(), covered_until.time_since_epoch() / 1ms,
                     next->applied_at.time_since_epoch() / 1ms));
  }
}

}  // namespace kvorum::sim
