// Builds a state machine from the chunks of a Raft snapshot.
//
// The keys go to a separate generation, above any that FLUSHDB could reach meanwhile. One synced
// batch switches to it, so an earlier crash leaves the old state whole.
#pragma once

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
  SnapshotReceiver(const Runtime& runtime, const MemoryBudget& memory, AppliedState& state)
      : runtime_(runtime), memory_(memory), state_(state) {}

  void on_chunk(raft::SnapshotWrite& write, store::Batch& batch);
  // Whether the last chunk is on its way to the disk.
  bool is_installing() const { return installing_; }
  // Once it is there.
  std::unique_ptr<kv::Machine> take(Index index);
  std::size_t memory_bytes() const { return incoming_ != nullptr ? incoming_->memory_bytes() : 0; }

 private:
  const Runtime& runtime_;
  const MemoryBudget& memory_;
  AppliedState& state_;
  std::unique_ptr<kv::Machine> incoming_;
  bool installing_ = false;
};

}  // namespace kvorum::node
