// Passes the partitions' reads for other nodes (log entries, snapshots, repair) to the reading
// thread, at the Pacer's rate and not while bulk data waits for the peer's link. Reads for one peer
// keep their order, which Raft relies on.
//
// Only the cursor of a snapshot is opened on the writing thread, so that it sees a known
// checkpoint. A log read needs no order with writes: it covers committed entries that are already
// on disk, and returns nothing if they have been truncated meanwhile.
#pragma once

#include <deque>
#include <map>
#include <optional>

#include "node/base/runtime.h"

namespace kvorum::node {

class TransferQueue {
 public:
  explicit TransferQueue(Runtime& runtime) : runtime_(runtime) {}

  // Takes Output::transfers. Must precede the submission of the iteration's batch.
  void drain(const store::Batch& batch, Output& out);
  // The cursor that was requested for a snapshot. Without a check, it is only closed.
  void on_opened(CursorJob opened);
  // A read returns at least one entry or record, however large. The excess is paced afterwards.
  void on_read(const raft::Loaded& loaded);
  void on_read(NodeId peer, std::size_t bytes);
  // Whether a read of the partition is waiting or in progress.
  bool is_reading(PartitionId id) const;
  void close_cursors(PartitionId id);

 private:
  struct Waiting {
    DiskJob job;           // a LoadJob or a SnapshotJob
    bool opening = false;  // waits for its cursor
    // LinkState::bulk_queued when it came first. Later bulk data of others does not delay it.
    std::optional<std::uint64_t> behind = std::nullopt;
  };
  struct Queue {
    std::deque<Waiting> jobs;
    // The reads in progress, which end in order, with their byte limits.
    std::deque<std::pair<PartitionId, std::size_t>> grants;
  };

  void add(DiskJob job, Output& out);
  void observe(const store::Batch& batch);
  // Returns when to continue.
  Instant release(NodeId peer, Queue& queue, Output& out);

  Runtime& runtime_;
  std::map<NodeId, Queue> queues_;  // of every peer that has ever had a transfer
  Timer timer_{runtime_.timers()};
};

}  // namespace kvorum::node
