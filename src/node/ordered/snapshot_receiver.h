// Builds a state machine from the chunks of a Raft snapshot.
//
// The keys go to a separate generation, above any that FLUSHDB could reach meanwhile. One synced
// batch switches to it, so an earlier crash leaves the old state whole.
#pragma once

#include <deque>
#include <memory>

#include "kv/machine.h"
#include "node/ordered/applied_state.h"
#include "node/resources/memory_budget.h"
#include "node/runtime.h"
#include "raft/raft.h"
#include "store/store.h"

namespace kvorum::node {

class SnapshotReceiver {
 public:
  SnapshotReceiver(Runtime& runtime, const MemoryBudget& memory, AppliedState& state)
      : runtime_(runtime), memory_(memory), state_(state) {}

  // Loads a chunk into memory, before Raft acknowledges it. A malformed one, or a last one that
  // leaves another digest than the sender stored, discards the transfer and returns false.
  bool load(const raft::SnapshotWrite& write);
  // Adds a chunk that load() has accepted to the batch.
  void on_chunk(const raft::SnapshotWrite& write, store::Batch& batch);
  // Whether the last chunk is on its way to the disk.
  bool is_installing() const { return installing_; }
  // Once it is there.
  std::unique_ptr<kv::Machine> take(Index index);
  std::size_t memory_bytes() const;
  std::uint64_t logical_bytes() const;

 private:
  bool load_rows(const raft::SnapshotWrite& write);

  Runtime& runtime_;
  const MemoryBudget& memory_;
  AppliedState& state_;
  std::unique_ptr<kv::Machine> incoming_;
  // Fully loaded, oldest first. A second one can arrive just before the first is taken.
  std::deque<std::unique_ptr<kv::Machine>> complete_;
  bool installing_ = false;
  Instant warn_at_;
};

}  // namespace kvorum::node
