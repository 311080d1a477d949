// What came of a play: is its history what the scenario's model allows, and was seen what it
// expects?
#pragma once

#include <chrono>
#include <cstddef>

#include "check/history.h"
#include "lab/runner/run_record.h"

namespace kvorum::lab {

// The history as the judge takes it, with the scenario's initial values. A final read of siblings
// counts as a read of the last one written.
check::History history_of(const RunRecord& record);

constexpr std::size_t kJudgeBytes = std::size_t{1} << 30;  // of memory, that a judge may take

// `history` is history_of(record).
check::Verdict check_model(const RunRecord& record, const check::History& history,
                           const check::Model& model, std::chrono::nanoseconds budget);

// The scenario must have an application workload.
Expected expect_invariant(const RunRecord& record, bool should_hold);

Expected expect_never(const RunRecord& record, const std::vector<Sighting>& sightings);

// Fills in the verdict and what was expected. The judge may take `budget` for each model.
void judge(const check::History& history, std::chrono::nanoseconds budget, RunRecord& record);

enum class PlayResult : std::uint8_t { kMet, kNotMet, kUndecided };
PlayResult result_of(const RunRecord& record);

// What was seen, as `never` and `once` say it: the last gets of the play.
bool was_seen(const RunRecord& record, const std::vector<Sighting>& sightings);
std::string describe(const std::vector<Sighting>& sightings);

}  // namespace kvorum::lab
