// The command line of `kvorum bench`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "app/common/address_flags.h"
#include "load_generator/runner.h"

namespace kvorum::app {

struct BenchFlags {
  load::Options options;
  std::vector<std::string> targets;
  ClusterAddress address;
  double reads_percent = 50;
  std::string distribution = "uniform";
  std::optional<Duration> duration;
  std::string json;
  bool quiet = false;
};

// Returns the exit code.
int run_bench(const BenchFlags& flags);

}  // namespace kvorum::app
