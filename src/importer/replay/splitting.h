// Redis accepts larger requests than kvorum, so a large command is replayed as several small ones.
#pragma once

#include <functional>

#include "importer/target/target.h"

namespace kvorum::app::importer {

struct SplitLimits {
  std::size_t arguments = 4096;
  std::size_t bytes = std::size_t{1} << 20;  // one element that is larger gets its own command
};

// A command that is within the limits, or cannot be split, is emitted as it is.
void split_command(Arguments command, const SplitLimits& limits,
                   const std::function<void(Arguments)>& emit);

}  // namespace kvorum::app::importer
