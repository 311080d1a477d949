// The command line of `kvorum sim`.
#pragma once

#include <string>
#include <vector>

#include "base/time.h"

namespace kvorum::app {

struct SimFlags {
  std::string seeds;
  std::string scenario;
  std::vector<std::string> settings;
  std::string out = "kvorum-sim";
  Duration budget = 2s;
  unsigned jobs = 0;
  bool trace = false;
  bool shrink = false;
  bool first = false;
};

// Returns the exit code.
int run_sim(SimFlags& flags);

}  // namespace kvorum::app
