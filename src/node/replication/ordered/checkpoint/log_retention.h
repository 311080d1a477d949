// Decides how much of a partition's applied log stays on disk and in memory.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "model/entry.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/applied_state.h"
#include "raft/raft.h"
#include "store/store.h"

namespace kvorum::node {

class LogRetention {
 public:
  LogRetention(Runtime& runtime, DiskBudget& disk, MemoryBudget& memory, const AppliedState& state)
      : runtime_(runtime), disk_(disk), memory_(memory), state_(state) {}
  // Finds where the stored log can be truncated. Otherwise a log that grows little between restarts
  // would never be.
  Result<void> open(const store::Store& store);

  void on_applied(const Entry& entry) { log_bytes_ += entry.byte_size(); }
  // A checkpoint of all that is applied has begun.
  void on_checkpoint() {
    marks_.push_back({state_.machine->applied(), state_.machine->applied_term(), log_bytes_,
                      runtime_.now().mono});
  }
  // Until on_state_replaced(), the log is not truncated.
  void on_log_replaced() { marks_.clear(); }
  void on_state_replaced() {
    marks_.clear();
    on_checkpoint();
  }
  // A follower is catching up from the disk. Until shortly after that, more of the log is kept.
  void on_transfer() { transfer_until_ = runtime_.now().mono + 2s; }

  // Truncates at the newest checkpoint up to `durable` that leaves log_keep_bytes for lagging
  // followers, or at the newest one while the disk is short of space. It also leaves the KeptLog.
  std::optional<raft::Compacted> compact(Index durable, store::Batch& batch);
  // Drops applied entries from memory while all partitions together hold too many.
  void trim_log_cache(raft::Raft& raft);

 private:
  // A place where the log may be truncated.
  struct Mark {
    Index applied;
    Term term;
    std::uint64_t log_bytes;  // up to there
    Instant applied_by;
  };

  // Moves a cut back, so that the follower of the history finds its next entries.
  std::size_t keep_history(std::size_t usual_cut);

  Runtime& runtime_;
  DiskBudget& disk_;
  MemoryBudget& memory_;
  const AppliedState& state_;
  std::deque<Mark> marks_;
  Instant transfer_until_ = Instant::min();
  std::uint64_t snapshot_lag_ = 0;  // the log behind the durable checkpoint when the transfer began
  std::uint64_t log_bytes_ = 0;     // of the applied entries, including those found at the start
  SharedTotal::Part log_cache_{memory_.log_cache()};
  SharedTotal::Part kept_bytes_{disk_.kept_log().bytes};
  SharedTotal::Part kept_entries_{disk_.kept_log().entries};
};

}  // namespace kvorum::node
