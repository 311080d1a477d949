// Whether a run kept the invariant of its application workload.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lab/runner/run_record.h"

namespace kvorum::lab {

// One way to break an invariant, and how often it certainly happened.
struct InvariantFinding {
  std::string_view text;  // follows "7 of 300 "
  std::size_t count = 0;
  std::size_t total = 0;
  std::vector<std::string> examples = {};  // of one run, each beginning with its key

  static constexpr std::size_t kMaxExamples = 10;
  // Counts violations that concern one key, and names the first of them.
  void add_cases(std::size_t cases, std::string_view key, std::string_view what);
};

enum class InvariantState : std::uint8_t { kKept, kBroken, kRefused, kUndecided };
const char* to_string(InvariantState state);

// Of one run, or of several runs of one application.
struct InvariantResult {
  std::vector<InvariantFinding> findings;  // the main one first
  std::size_t uncertain = 0;               // cases that a write with an unknown outcome may explain
  std::string refused_command;             // one that the keyspace does not support

  void add(const InvariantResult& other);
  // A run in which nothing was acknowledged has not tested the invariant, and is undecided.
  InvariantState state() const;
  // "7 of 300 items vanished from carts"
  std::string describe() const;
};

// Empty if the scenario has no application workload.
std::optional<InvariantResult> check_invariant(const RunRecord& record);

// The first command on one of these keys that failed with -REFUSED or -LEVEL; empty if none did.
std::string refused_command(const RunRecord& record, const std::vector<std::string>& keys);

// The rest is for the checks of the applications.

// "1234.5 ms"
std::string run_time_text(std::int64_t ns);
// The requests that the clients sent for this key, in the order of their starts.
std::vector<const HistoryRecord*> requests_for(const RunRecord& record, const std::string& key);
// The key's value once the replicas are equal; "" if it is absent.
std::string final_value(const RunRecord& record, const std::string& key);
// Counts the answered reads of these keys, and those that missed an acknowledged write.
InvariantFinding count_stale_reads(std::string_view text, const RunRecord& record,
                                   const std::vector<std::string>& keys);

// Counts these keys, and those that ended with a value that nobody wrote or that an acknowledged
// write had replaced. The keys are written only by puts of unique values.
InvariantFinding count_lost_last_writes(std::string_view text, const RunRecord& record,
                                        const std::vector<std::string>& keys);

// What increments must have added up to, if any of those with an unknown outcome took effect.
struct SumRange {
  std::int64_t least = 0;
  std::int64_t most = 0;
};
SumRange sum_of_increments(const std::vector<const HistoryRecord*>& requests);

}  // namespace kvorum::lab
