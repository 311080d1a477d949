// The log that a node keeps for the follower of the history, beyond what its replicas need.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/time.h"
#include "node/base/resources/memory_plan.h"

namespace kvorum::node {

struct KeptLog {
  // Entries applied after this time are kept. Instant::max() without a follower.
  Instant since = Instant::max();
  SharedTotal bytes;
  SharedTotal entries;

  // The store's index of these entries may take a sixteenth of the memory budget.
  static constexpr std::size_t max_entries(std::size_t memory_budget) {
    constexpr std::size_t kIndexBytesPerEntry = 24;  // store::EntryPlace
    constexpr std::size_t kMinIndexBytes = std::size_t{256} << 10;
    return memory_budget == 0 ? SIZE_MAX
                              : std::max(memory_budget / 16, kMinIndexBytes) / kIndexBytesPerEntry;
  }
};

}  // namespace kvorum::node
