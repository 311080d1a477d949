// Writes a partition's keys from memory into a new generation, which under heavy overwrites costs
// much less than checkpoints and their compactions (docs/internals/store.md, Rewrites).
//
// The stored state stays whole until one ordinary checkpoint switches to the copy, so a rewrite can
// be abandoned at any time. While it is active, no other checkpoint begins and no value is evicted.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "node/base/resources/disk_budget.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/applied_state.h"
#include "store/store.h"

namespace kvorum::node {

class Rewrite {
 public:
  Rewrite(Runtime& runtime, DiskBudget& disk, AppliedState& state, Timer::Callback on_timer)
      : runtime_(runtime),
        state_(state),
        turn_(disk.rewrites()),
        timer_(runtime.timers(), std::move(on_timer)) {}
  // Finds the copy that a crash has interrupted.
  void open(const store::Store& store);

  // Whether no partition of this node is being rewritten.
  bool may_begin() const { return turn_.total() == 0; }
  void begin(Instant now);
  bool is_active() const { return step_ != Step::kIdle; }
  // It stays active until its next slice, which is due at once.
  void abandon();
  // The state machine is another one now.
  void on_state_replaced();

  // Until it ends, it ignores the Pacer.
  void hurry() { is_urgent_ = true; }

  // If the Pacer delays it, the timer follows.
  bool is_slice_due(Instant now);
  // On a fiber it may be suspended; the state must not change meanwhile.
  void run_slice(Instant now);
  // Returns whether it has added records to the batch. on_written() must then follow.
  bool drain(store::Batch& batch);
  void on_written() { --unwritten_slices_; }

  // Whether the whole copy has been handed to the disk. The keys must not be locked.
  bool is_complete();
  // A checkpoint must begin at once.
  void finish();

 private:
  enum class Step : std::uint8_t { kIdle, kCopying, kCopied, kAbandoned };

  void end();

  Runtime& runtime_;
  AppliedState& state_;
  SharedTotal::Part turn_;
  Timer timer_;
  Instant next_slice_;  // at the earliest
  Step step_ = Step::kIdle;
  bool is_urgent_ = false;
  Generation copy_;
  bool has_staged_ = false;  // the disk has records of that generation
  store::RowChanges slice_;  // that waits for drain()
  std::size_t unwritten_slices_ = 0;
};

}  // namespace kvorum::node
