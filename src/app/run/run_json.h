// The output of `kvorum run --json`: one object on one line.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "lab/analysis/expect.h"
#include "lab/applications/invariant.h"
#include "lab/comparison/comparison.h"
#include "lab/comparison/side_by_side.h"

namespace kvorum::app {

struct RunReport {
  const lab::RunRecord& kept;  // the first run that failed, else the last
  const std::vector<lab::Expected>& expected;
  const lab::Side& side;  // of all runs
  const lab::InvariantResult& invariant;
  lab::PlayResult result;
};

std::string run_json(const RunReport& report, const std::filesystem::path& folder);

std::string comparison_json(const lab::Comparison& comparison, std::uint64_t seed, bool simulated,
                            const std::filesystem::path& folder);

}  // namespace kvorum::app
