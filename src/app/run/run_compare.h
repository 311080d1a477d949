// The same scenario at several levels.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "base/time.h"
#include "lab/scenario/scenario.h"

namespace kvorum::app {

struct ComparisonPlan {
  struct Entry {
    std::string name;
    lab::Scenario scenario;
  };
  std::vector<Entry> entries;        // at least one
  std::vector<std::string> skipped;  // levels that are left out, and why
};

// `list` is the value of --compare. A `delay` above 0 replaces the scenario's link delays.
Result<ComparisonPlan> plan_comparison(const lab::Scenario& scenario, const std::string& list,
                                       Duration delay);

struct CompareOptions {
  std::filesystem::path folder;
  std::uint64_t seed = 1;
  std::uint32_t repeat = 1;
  std::chrono::nanoseconds budget{};
  bool simulated = false;
  bool json = false;
};

// Runs each entry on a fresh cluster, checks each run at its level, prints the results and writes
// comparison.html and comparison.txt. The first run of a level that violates a model is kept in the
// folder LEVEL-violates-MODEL, and the first that breaks the application's invariant in
// LEVEL-violates-invariant. Returns the exit code.
int run_comparison(const ComparisonPlan& plan, const CompareOptions& options);

}  // namespace kvorum::app
