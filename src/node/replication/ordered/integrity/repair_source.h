// The sending side of a repair. The replica takes a checkpoint exactly at a check entry, opens a
// cursor on it, and sends its chunks once that check has passed.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "node/base/disk.h"
#include "node/replication/ordered/integrity/digest_tally.h"
#include "node/replication/ordered/integrity/integrity_message.h"
#include "raft/chunk_queue.h"

namespace kvorum::node {

class RepairSource {
 public:
  static constexpr Duration kIdleTimeout = 15s;  // then a transfer's cursor is closed

  explicit RepairSource(PartitionId partition) : partition_(partition) {}

  // A request acknowledges the chunks before the one that it names. With `windows`, later chunks
  // follow unasked.
  void on_request(const IntegrityMessage& request, Instant now,
                  raft::TransferWindows* windows = nullptr);
  bool needs_checkpoint() const;
  bool repairs(NodeId peer) const { return transfers_.contains(peer); }
  // The checkpoint at this check entry is the latest one on disk.
  void on_checkpoint(Index index);
  void on_read(raft::SnapshotChunk chunk);
  void cancel_all();
  void drain(const DigestTally& tally, std::vector<DiskJob>& reads,
             std::vector<IntegrityMessage>& messages, Instant now);

 private:
  struct Transfer {
    Transfer(raft::TransferWindows* windows, NodeId peer) : chunks(windows, peer) {}

    std::uint64_t id = 0;
    Instant expires;
    Index index;                          // of the checkpoint; 0: none yet
    std::optional<std::uint64_t> digest;  // once verified
    raft::ChunkQueue<raft::SnapshotChunk> chunks;
    bool is_reading = false;
    bool has_last = false;
  };

  PartitionId partition_;
  std::map<NodeId, Transfer> transfers_;  // at most one per peer
};

}  // namespace kvorum::node
