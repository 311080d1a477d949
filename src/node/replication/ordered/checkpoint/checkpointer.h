// Decides when changed keys are written to disk.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "model/entry.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/base/scan_check.h"
#include "node/replication/ordered/applied_state.h"
#include "node/replication/ordered/checkpoint/checkpoint_mirror.h"
#include "node/replication/ordered/checkpoint/checkpoint_writer.h"
#include "node/replication/ordered/checkpoint/log_retention.h"
#include "node/replication/ordered/checkpoint/rewrite.h"
#include "node/replication/ordered/checkpoint/rewrite_policy.h"
#include "store/store.h"

namespace kvorum::node {

// A partition whose checkpoint is due by its size, or requested by the timer or a caller.
struct DueCheckpoint {
  bool is_requested;
  bool is_evicting;  // values are evicted only between checkpoints
  bool has_changes;
  bool is_crowded;  // too many other checkpoints wait for the disk
};
enum class CheckpointStep : std::uint8_t { kAwaitEviction, kSkip, kPostpone, kBegin };

constexpr CheckpointStep next_checkpoint_step(DueCheckpoint due) {
  if (due.is_evicting && !due.is_requested) {
    return CheckpointStep::kAwaitEviction;
  }
  if (!due.has_changes) {
    return CheckpointStep::kSkip;
  }
  return due.is_crowded ? CheckpointStep::kPostpone : CheckpointStep::kBegin;
}

class Checkpointer {
 public:
  Checkpointer(Runtime& runtime, DiskBudget& disk, MemoryBudget& memory, AppliedState& state,
               Timer::Callback on_timer)
      : runtime_(runtime),
        disk_(disk),
        memory_(memory),
        state_(state),
        on_timer_(std::move(on_timer)),
        timer_(runtime.timers(), on_timer_) {}
  Result<void> open(const store::Store& store);

  void on_applied(const Entry& entry) {
    retention_.on_applied(entry);
    replay_.set(replay_.bytes() + entry.byte_size());
  }
  // Makes one attempt now, without waiting for the interval.
  void hurry(Instant now) {
    timer_.set(now);
    needs_checkpoint_ = true;
  }
  // The same, even if nothing has changed.
  void force(Instant now) {
    hurry(now);
    is_forced_ = true;
  }
  // Rewrites are off while it has one. Null removes it. Ends the machine's child digests.
  void set_mirror(CheckpointMirror* mirror);
  const CheckpointMirror* mirror() const { return mirror_; }
  // Keeps trying until everything applied so far is in a checkpoint.
  void require() { checkpoint_wanted_ = state_.machine->applied(); }
  // Hurries the running checkpoint or rewrite, or begins a rewrite that is worthwhile. Returns
  // whether a backup should wait for that: its own checkpoint would copy all changes in memory.
  bool prepare_backup();
  // Whether checkpoints have a digest from now on. If the last one differs in that, the next is
  // written even without changes.
  void store_digests(bool on) { stores_digests_ = on; }
  // In every iteration. If it is off, or a checkpoint is needed soon, a rewrite is abandoned.
  void allow_rewrites(bool on);
  Rewrite& rewrite() { return rewrite_; }
  // Begins a checkpoint or a rewrite if one is due and `allowed`. The keys must not be locked.
  void begin_if_due(bool allowed, Now now);
  // Of the checkpoint in progress; null if there is none.
  CheckpointWriter* writer() { return writer_ ? &*writer_ : nullptr; }
  // That checkpoint is durable. Returns its index.
  Index on_written();
  // How long new writes should wait after this entry, because checkpoints are falling behind.
  Duration write_delay(const Entry& entry) const;
  // Whether a follower must take no more entries until a checkpoint lets it evict values. The
  // leader sends them again.
  bool is_overrun() const;
  void on_state_replaced();
  LogRetention& retention() { return retention_; }

  bool has_writer() const { return writer_.has_value(); }
  bool is_writing() const { return writer_ || rewrite_.is_active(); }
  // The index of the newest checkpoint, even if that is still in progress.
  Index newest() const { return writer_ ? writer_->index() : durable_applied_; }
  Index durable_applied() const { return durable_applied_; }
  // Of the checkpoint at newest().
  const CheckpointDigests& newest_digests() const { return writer_ ? begun_ : written_.back(); }
  // Empty unless that checkpoint is a recent one of this replica.
  std::optional<CheckpointDigests> digests_of(const kv::Machine::Record& record) const;

 private:
  void begin(store::Batch unwritten, Now now);
  CheckpointDigests current_digests() const;
  void remember(const CheckpointDigests& written);
  bool has_changes() const;
  std::size_t dirty_weight() const;
  bool has_much_to_write() const;
  bool prefers_rewrite(Now now);

  Runtime& runtime_;
  DiskBudget& disk_;
  MemoryBudget& memory_;
  AppliedState& state_;
  Index durable_applied_;
  Index checkpoint_wanted_;
  bool stores_digests_ = false;
  CheckpointDigests begun_;                 // of the writer
  std::vector<CheckpointDigests> written_;  // oldest first; not empty after open()
  Timer::Callback on_timer_;
  Timer timer_;
  std::optional<CheckpointWriter> writer_;
  Rewrite rewrite_{runtime_, disk_, state_, on_timer_};
  bool allows_rewrites_ = false;
  bool needs_checkpoint_ = false;  // the next one cannot be skipped or replaced by a rewrite
  bool is_forced_ = false;
  CheckpointMirror* mirror_ = nullptr;
  Instant began_at_;
  Instant evict_until_ = Instant::min();
  LogRetention retention_{runtime_, disk_, memory_, state_};
  SharedTotal::Part replay_{memory_.replay()};
  SharedTotal::Part writing_{memory_.writing()};
  RewritePolicy policy_{runtime_, disk_, memory_, state_, replay_};
};

}  // namespace kvorum::node
