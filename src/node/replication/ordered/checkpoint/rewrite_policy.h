// Decides whether a checkpoint that is due is written, skipped, or replaced by a rewrite.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "node/base/resources/disk_budget.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/applied_state.h"

namespace kvorum::node {

// A partition whose checkpoint is due, and which could be rewritten instead. Sizes are in bytes.
struct DueRewrite {
  std::uint64_t data;
  std::uint64_t changed;  // of that
  std::uint64_t log;      // since the last checkpoint
  bool may_wait;          // the log is growing fast, and has not reached its limit
};
enum class RewriteStep : std::uint8_t { kWait, kRewrite, kCheckpoint };

// A changed record costs a checkpoint and its compactions about so many times what any record costs
// a rewrite.
inline constexpr std::uint64_t kRewriteGain = 4;

// A checkpoint saves little if it is nearly as large as the log that it replaces.
constexpr RewriteStep next_rewrite_step(DueRewrite due) {
  if (due.may_wait && 2 * due.changed >= due.log) {
    return RewriteStep::kWait;
  }
  return kRewriteGain * due.changed >= due.data ? RewriteStep::kRewrite : RewriteStep::kCheckpoint;
}

class RewritePolicy {
 public:
  // `replay` is the partition's log since its last checkpoint.
  RewritePolicy(const Runtime& runtime, const DiskBudget& disk, const MemoryBudget& memory,
                const AppliedState& state, const SharedTotal::Part& replay)
      : runtime_(runtime), disk_(disk), memory_(memory), state_(state), replay_(replay) {}

  // An abandoned rewrite is followed by one large checkpoint, so that must fit in memory too.
  bool has_room() const;
  // Whether the log, or the changes that no checkpoint has, have reached that much of their limits.
  // At 100 percent a rewrite begins, and at 200 it is abandoned.
  bool has_skipped_too_much(std::uint64_t percent) const;
  bool can_rewrite();
  // At the end of an interval: whether the log has grown fast enough to wait for another one.
  bool renew_interval();
  RewriteStep next_step(bool is_interval_over) const;
  // Uses up the one attempt between two checkpoints. Returns whether the rewrite can begin.
  bool attempt();
  // A checkpoint has begun, or the state was replaced.
  void reset();

 private:
  const Runtime& runtime_;
  const DiskBudget& disk_;
  const MemoryBudget& memory_;
  const AppliedState& state_;
  const SharedTotal::Part& replay_;
  bool has_attempted_ = false;
  std::optional<bool> can_sort_;  // kv::Rewriter::can_sort(), asked once between checkpoints
  std::size_t replay_at_interval_ = 0;
};

// A fraction of the interval that differs between nodes and between partitions.
Duration staggered(Duration interval, NodeId node, PartitionId partition);

}  // namespace kvorum::node
