// INFO levels: requests, waits and refusals for each consistency level.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <vector>

#include "base/error.h"
#include "base/time.h"
#include "health/info.h"
#include "model/levels/level.h"
#include "model/levels/level_table.h"

namespace kvorum::node {

class Levels;

class LevelStats {
 public:
  void on_request(LevelClass level) { ++counters(level).requests; }
  void on_wait(LevelClass level, Duration time) {
    auto& counted = counters(level);
    ++counted.waits;
    counted.wait_time += time;
  }
  // Counts a refusal if the error means that the level could not be provided.
  void on_error(LevelClass level, ErrorCode code);

  // One record for each class that has had a request. `levels` has counted the requests that were
  // refused before they were queued.
  std::vector<status::Record> records(const Levels& levels) const;

 private:
  struct Counters {
    std::uint64_t requests = 0;
    std::uint64_t waits = 0;
    Duration wait_time{};
    std::uint64_t refusals = 0;
  };

  Counters& counters(LevelClass level) {
    return counters_[static_cast<std::size_t>(level.kind)][level.write ? 1 : 0];
  }

  std::array<std::array<Counters, 2>, std::size(kLevelRows)> counters_{};
};

}  // namespace kvorum::node
