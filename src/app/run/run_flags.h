// The command line of `kvorum run`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/time.h"

namespace kvorum::app {

struct RunFlags {
  std::string scenario;
  std::string out;
  std::string links;  // a delay file
  std::optional<Duration> unit;
  std::string level;  // empty: the scenario's own
  std::optional<std::uint64_t> seed;
  std::optional<std::uint32_t> repeat;
  Duration budget = 10s;
  std::string feed;
  std::string mode = "remote-write";
  bool quiet = false;
  bool verbose = false;
  bool json = false;
  std::optional<std::string> target;
  std::uint32_t wait = 0;
  bool replica_reads = false;
  bool beside = false;
  bool sim = false;
  std::string compare;  // "true" for the bare flag, "all", or a list; empty: no comparison
  Duration delay{};
};

// Returns the exit code.
int run_scenario_file(const RunFlags& flags);

}  // namespace kvorum::app
