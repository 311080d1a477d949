// What a person asks of a play: what was acknowledged, lost, refused, and how long nobody was
// served.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lab/analysis/read_age.h"
#include "lab/runner/run_record.h"

namespace kvorum::lab {

// Of one play, or of several together.
struct Tally {
  std::size_t plays = 0;
  std::size_t writes = 0;               // acknowledged
  std::size_t reads = 0;                // answered
  std::size_t stale = 0;                // of these, that returned what was certainly not the newest
  std::vector<double> stale_ms;         // of each of those, for how long it had been outdated
  std::size_t refused = 0;              // certainly had no effect
  std::size_t unknown = 0;              // outcome
  std::optional<std::size_t> lost = 0;  // acknowledged writes; empty: not known
  // The longest time in which some client wanted something and none was served.
  std::int64_t gap_ns = 0;
  std::int64_t gap_from_ns = 0;  // since the clients of that play began
};

// A cas that found something else was served: its answer is a true one.
bool is_served(const HistoryRecord& operation);

// As read_ages(), for the reads of the clients. Siblings are as old as the newest of them.
std::vector<std::optional<ReadAge>> client_read_ages(const RunRecord& record);

// The judge may take `budget` to find what was lost.
void add_play(const RunRecord& record, std::chrono::nanoseconds budget, Tally& tally);

// How many acknowledged writes must be given up to explain what the nodes hold in the end, the
// latest first. Empty: not known within the budget, or the nodes did not come to rest.
std::optional<std::size_t> lost_writes(const RunRecord& record, std::chrono::nanoseconds budget);

// A line each.
std::string tally_text(const Tally& tally);

}  // namespace kvorum::lab
