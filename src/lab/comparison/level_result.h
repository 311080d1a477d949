// What the runs of one variant in a comparison showed.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lab/analysis/availability.h"
#include "lab/analysis/expect.h"
#include "lab/analysis/latency.h"
#include "lab/applications/invariant.h"
#include "lab/comparison/side_by_side.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::lab {

// A run whose files are kept because it violates a model or breaks the invariant.
struct KeptViolation {
  std::string model;  // or kInvariantName
  std::uint64_t seed = 0;
  std::string folder;  // beside the page
};
inline constexpr const char* kInvariantName = "invariant";

// The first run over time. Faults occur at other times in later runs.
struct RunTimeline {
  std::int64_t took_ns = 0;
  std::vector<AvailabilitySlice> slices;
  std::vector<FaultSpan> faults;
};

struct LevelResult {
  Level level;
  Keyspace keyspace;
  bool session_tokens = false;    // the clients passed them
  Side side;                      // its `system` is the variant's name
  std::vector<double> read_ms;    // of each successful read
  std::vector<double> write_ms;   // of each acknowledged write
  std::vector<double> client_ms;  // of each client, from the common start to its end
  std::map<std::uint32_t, double> worst_wait_ms;   // by client
  std::optional<std::size_t> conflict_losses = 0;  // empty: a node did not report them
  bool has_unanswered_wait = false;                // the worst waits are then lower bounds
  std::vector<ZoneLatency> zones;
  Cost cost;
  std::string model;  // that the level guarantees
  PlayResult result = PlayResult::kMet;
  std::string why;  // if the result is not kMet
  std::string refused_command;
  std::optional<InvariantResult> invariant;
  std::set<std::string> faults;   // the kinds that occurred while the clients ran
  std::size_t missed_faults = 0;  // due after the clients had finished
  RunTimeline timeline;
  std::vector<KeptViolation> violations;

  const std::string& name() const { return side.system; }
  double worst_wait_of_all_ms() const;
  // "ok", "violated", "undecided" or "refused".
  const char* verdict() const;
};

inline constexpr const char* kPartitionFaults = "network partitions";

// The application's invariant and the outcomes that the scenario forbids. Empty if it has neither.
std::string describe_invariant(const Scenario& scenario);
// Adds them to the expectations of a run.
void expect_compared_invariant(RunRecord& record);

// `record` has been checked. Returns the violations of the compared models.
std::vector<check::Verdict> add_run(const RunRecord& record, std::chrono::nanoseconds budget,
                                    LevelResult& result);

// The names of the variants that kept the invariant while no weaker one did. There are several if
// their levels are equivalent or do not imply each other. Variants with session tokens are left
// out, because an unchanged application would not get their result.
std::vector<std::string> weakest_that_kept_invariant(const std::vector<LevelResult>& results);

}  // namespace kvorum::lab
