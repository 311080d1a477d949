// Decides when changed keys are written to disk, and truncates the log at those checkpoints.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "model/entry.h"
#include "node/ordered/applied_state.h"
#include "node/ordered/checkpoint_writer.h"
#include "node/resources/disk_budget.h"
#include "node/resources/memory_budget.h"
#include "node/runtime.h"
#include "raft/raft.h"
#include "store/store.h"

namespace kvorum::node {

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
  // Finds where the stored log can be truncated. Otherwise a log that grows little between restarts
  // would never be.
  Result<void> open(const store::Store& store);

  void on_applied(const Entry& entry) {
    log_bytes_ += entry.byte_size();
    replay_.set(replay_.bytes() + entry.byte_size());
  }
  // Makes one attempt now, without waiting for the interval.
  void hurry(Instant now) { timer_.set(now); }
  // Keeps trying until everything applied so far is in a checkpoint.
  void require() { checkpoint_wanted_ = state_.machine->applied(); }
  // Begins a checkpoint if one is due and `allowed`. The keys must not be locked.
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
  // Truncates at the newest durable checkpoint that leaves log_keep_bytes for lagging followers,
  // or at the newest one while the disk is short of space.
  std::optional<raft::Compacted> compact(store::Batch& batch);
  // A follower is catching up from the disk. Until shortly after that, more of the log is kept.
  void on_transfer() { transfer_until_ = runtime_.now().mono + 2s; }
  // Drops applied entries from memory while all partitions together hold too many.
  void trim_log_cache(raft::Raft& raft);

  bool is_writing() const { return writer_.has_value(); }
  // The index of the newest checkpoint, even if that is still in progress.
  Index newest() const { return writer_ ? writer_->index() : durable_applied_; }
  Index durable_applied() const { return durable_applied_; }

 private:
  // A place where the log may be truncated.
  struct Mark {
    Index applied;
    Term term;
    std::uint64_t log_bytes;  // up to there
  };

  void begin(store::Batch unwritten, Now now);
  std::size_t dirty_weight() const;
  bool has_much_to_write() const;

  Runtime& runtime_;
  DiskBudget& disk_;
  MemoryBudget& memory_;
  AppliedState& state_;
  Index durable_applied_;
  Index checkpoint_wanted_;
  Timer::Callback on_timer_;
  Timer timer_;
  std::optional<CheckpointWriter> writer_;
  Instant began_at_;
  // Values are evicted only between checkpoints, so a full memory budget keeps them apart.
  Instant evict_until_ = Instant::min();
  std::deque<Mark> marks_;
  Instant transfer_until_ = Instant::min();
  std::uint64_t log_bytes_ = 0;  // of the applied entries, including those found at the start
  SharedTotal::Part replay_{memory_.replay()};
  SharedTotal::Part writing_{memory_.writing()};
  SharedTotal::Part log_cache_{memory_.log_cache()};
};

}  // namespace kvorum::node
