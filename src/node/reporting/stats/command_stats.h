// INFO commandstats.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <vector>

#include "base/time.h"
#include "commands/commands.h"
#include "health/info.h"

namespace kvorum::node {

class CommandStats {
 public:
  void on_rejected(const CommandSpec& row) { ++rows_[&row].rejected; }
  void on_answered(const CommandSpec& row, Instant arrived, bool failed);
  // Its time counts as that of the script.
  void on_script_call(const CommandSpec& row, bool failed);
  // The replies of this iteration leave now.
  void end_iteration(Instant now);

  std::vector<status::Record> records() const;

 private:
  struct Counters {
    std::uint64_t calls = 0;
    std::uint64_t rejected = 0;
    std::uint64_t failed = 0;
    Duration time{};
  };
  // Consecutive calls that arrived together.
  struct Batch {
    const CommandSpec* row = nullptr;
    Instant arrived;
    std::uint32_t calls = 0;
  };

  boost::unordered_flat_map<const CommandSpec*, Counters> rows_;
  std::vector<Batch> answered_;
};

}  // namespace kvorum::node
