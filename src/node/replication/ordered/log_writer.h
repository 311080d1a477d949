// Turns Raft's effects into disk writes and messages, and holds back what must wait for the disk.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "node/base/output.h"
#include "node/replication/ordered/applied_state.h"
#include "node/replication/ordered/checkpoint/checkpointer.h"
#include "node/replication/ordered/checkpoint/snapshot_receiver.h"
#include "node/replication/ordered/integrity/integrity.h"
#include "node/replication/ordered/raft_group.h"
#include "raft/message.h"
#include "raft/raft.h"
#include "store/store.h"

namespace kvorum::node {

class LogWriter {
 public:
  LogWriter(RaftGroup& group, AppliedState& state, Checkpointer& checkpointer,
            SnapshotReceiver& snapshots, Integrity& integrity)
      : group_(group),
        state_(state),
        checkpointer_(checkpointer),
        snapshots_(snapshots),
        integrity_(integrity) {}

  void collect(raft::Output& effects, Output& out, store::Batch& batch, Now now);
  // The current batch also holds a step of a checkpoint, or a part of a repair.
  void add_checkpoint(CheckpointWriter::Added added);
  void add_repair();

  bool waits_for_disk() const { return needs_ticket_; }
  bool has_writes_in_flight() const { return !flights_.empty(); }
  // The current batch went to the disk under this node-wide ticket.
  void ticketed(std::uint64_t ticket);
  // All batches up to this ticket are on disk.
  // Returns whether anything had waited for that ticket.
  bool persisted(std::uint64_t ticket, Now now);

 private:
  // What waits for one batch.
  struct Flight {
    std::uint64_t ticket = 0;
    std::uint64_t raft_ticket = 0;  // 0: none
    std::vector<raft::Message> messages;
    CheckpointWriter::Added checkpoint = CheckpointWriter::Added::kNothing;
    std::optional<raft::Compacted> compacted;
    bool repair = false;
  };

  RaftGroup& group_;
  AppliedState& state_;
  Checkpointer& checkpointer_;
  SnapshotReceiver& snapshots_;
  Integrity& integrity_;
  bool needs_ticket_ = false;
  std::deque<Flight> flights_;
  std::vector<raft::Message> persisted_sends_;  // released by the disk, sent by the next collect()
};

}  // namespace kvorum::node
