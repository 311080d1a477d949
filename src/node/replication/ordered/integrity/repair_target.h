// The receiving side of a repair. It copies a peer's checkpoint into an unused generation,
// recomputes its digest, and holds the committed entries that follow it. It never touches the log.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "kv/machine/machine.h"
#include "node/replication/ordered/checkpoint/checkpoint_copy.h"
#include "node/replication/ordered/integrity/integrity_message.h"

namespace kvorum::node {

class RepairTarget {
 public:
  static constexpr std::size_t kMaxBacklogBytes = std::size_t{64} << 20;
  static constexpr Duration kResendInterval = 1s;
  static constexpr Duration kSourceTimeout = 8s;  // without progress; then the next peer is asked

  struct Setup {
    PartitionId partition;
    Generation generation;        // receives the copy
    Index applied;                // of the damaged state
    std::vector<NodeId> sources;  // in the order in which they are asked
    std::uint64_t first_transfer = 0;
  };
  struct Repaired {
    CopiedCheckpoint checkpoint;
    std::deque<Entry> backlog;  // committed entries after the checkpoint
  };

  explicit RepairTarget(Setup setup);

  void hold(Entry committed);
  // The replica must accept no more entries until the transfer ends.
  bool is_full() const { return backlog_bytes_ > kMaxBacklogBytes; }
  bool holds_all_entries() const { return backlog_base_ == setup_.applied; }
  // Forgets what it has copied, and asks this node next.
  void restart(NodeId source);

  // Adds the chunk's writes to `batch`. An error ends this transfer; the next peer is asked after
  // the timeout.
  Result<void> on_chunk(const IntegrityMessage& message, store::Batch& batch, Instant now);
  // A long message from that node is making progress.
  void on_transfer(NodeId node, Instant now);
  std::optional<IntegrityMessage> next_request(Instant now);

  // The copy is whole and verified, and this replica's log has reached its index.
  bool is_ready() const { return complete_ && backlog_base_ == record().applied; }
  const kv::Machine::Record& record() const { return state_.checkpoint.record; }
  NodeId source() const { return source_; }
  Repaired take() { return std::move(state_); }
  std::size_t memory_bytes() const { return backlog_bytes_; }

 private:
  Result<void> load(const IntegrityMessage& message, store::Batch& batch);
  void trim_backlog();

  Setup setup_;
  Repaired state_;
  std::optional<CheckpointCopy> copy_;  // from the first chunk on
  Index backlog_base_;  // the entry before the backlog: no older checkpoint is of use
  std::size_t backlog_bytes_ = 0;
  NodeId source_;  // 0: no transfer is running
  std::uint64_t attempts_ = 0;
  std::uint64_t next_chunk_ = 0;
  bool complete_ = false;
  Instant request_at_ = Instant::min();
  Instant give_up_at_ = Instant::min();
};

}  // namespace kvorum::node
