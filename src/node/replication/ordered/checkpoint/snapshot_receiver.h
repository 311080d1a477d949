// Verifies the chunks of a Raft snapshot, and writes them to the disk.
//
// The keys go to a separate generation, above any that FLUSHDB could reach meanwhile. One synced
// batch switches to it, so an earlier crash leaves the old state whole.
#pragma once

#include <optional>

#include "node/base/runtime.h"
#include "node/replication/ordered/applied_state.h"
#include "node/replication/ordered/checkpoint/checkpoint_copy.h"
#include "raft/raft.h"
#include "store/store.h"

namespace kvorum::node {

class SnapshotReceiver {
 public:
  SnapshotReceiver(Runtime& runtime, AppliedState& state) : runtime_(runtime), state_(state) {}

  // Checks a chunk before Raft acknowledges it. A malformed one, or a last one that leaves another
  // digest than the sender stored, discards the transfer and returns false.
  bool verify(const raft::SnapshotWrite& write);
  // Adds a chunk that verify() has accepted to the batch.
  void on_chunk(const raft::SnapshotWrite& write, store::Batch& batch);
  // Raft takes no more chunks of a snapshot that the log has overtaken.
  bool is_receiving() const { return incoming_ && state_.machine->applied() < index_; }
  // Whether the last chunk is on its way to the disk.
  bool is_installing() const { return installing_; }
  // Once it is there.
  CopiedCheckpoint take(Index index);
  // Of the snapshot that is arriving.
  std::uint64_t received_bytes() const { return is_receiving() ? incoming_->bytes() : 0; }

 private:
  Result<void> add(const raft::SnapshotWrite& write);

  Runtime& runtime_;
  AppliedState& state_;
  std::optional<CheckpointCopy> incoming_;
  Index index_;  // of that
  std::optional<CopiedCheckpoint> complete_;
  bool installing_ = false;
  Instant warn_at_;
};

}  // namespace kvorum::node
