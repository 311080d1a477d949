// Turns a base and its logs into an ordinary backup of an earlier time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "history/timeline.h"
#include "store/store.h"

namespace kvorum::history {

struct ReplayOptions {
  store::Store& scratch;  // empty; it holds one partition at a time
  std::size_t memory_budget_bytes = SIZE_MAX;
  // In bytes of the base and of the entries. An error ends the replay.
  std::function<Result<void>(std::uint64_t done, std::uint64_t total)> on_progress;
};

struct ReplayOutcome {
  // A keyspace is missing, or a leaderless one had keys in the base or was incomplete there. One
  // that was empty gets only a warning frame.
  bool is_partial = false;
};

// Passes on the frames of the backup. The last one follows only if every digest has matched.
Result<ReplayOutcome> replay(const ReplayPlan& plan, const ReplayOptions& options,
                             const OnBackupFrame& on_frame);

}  // namespace kvorum::history
