// Stops some of this node's replicas at a backup's marker, and opens a cursor on a checkpoint of
// each.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "kv/machine/machine.h"
#include "model/cluster/peer_codec.h"
#include "node/base/disk.h"
#include "node/base/output.h"
#include "node/replication/ordered/marker_gate.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

struct CapturedPartition {
  kv::Machine::Record record;
  std::uint64_t state_digest = 0;
  std::uint64_t keys = 0;  // without the change feed, which an export omits
  std::shared_ptr<store::RowCursor> cursor = nullptr;
  NodeId source = {};  // if another node has the cursor
  std::shared_ptr<ScanCheck> check = nullptr;
  std::optional<Bytes> feed_key = std::nullopt;  // known only if this node has the cursor

  static void each_field(auto& self, auto& field) {
    field.converted(self.record, kv::Machine::encode, kv::Machine::decode);
    field.fixed(self.state_digest);
    field(self.keys);
  }
};

class Capture {
 public:
  static constexpr Duration kTimeout = 3s;  // at the marker; below the default request timeout

  Capture(const Partitions& partitions, MarkerGate& gate, std::uint64_t marker,
          const std::vector<PartitionId>& ids, Instant now);
  Capture(const Capture&) = delete;
  ~Capture() { gate_.release_all(marker_); }

  // After an error, the capture is of no use.
  Result<void> drain(Output& out);
  Result<void> on_cursor(CursorDone done);
  // Hands the open cursors to the disk, because closing one can delete files.
  void close(Output& out);

  bool awaits_markers() const { return !pending_.empty(); }
  bool awaits_marker(PartitionId id) const { return pending_.contains(id); }
  // Whether a long command keeps a partition from its marker.
  bool is_blocked() const;
  bool is_done() const { return missing_cursors_ == 0; }
  std::map<PartitionId, CapturedPartition>& captured() { return captured_; }

 private:
  void advance(Partition& partition, Output& out);

  const Partitions& partitions_;
  MarkerGate& gate_;
  std::uint64_t marker_;
  std::map<PartitionId, bool> pending_;  // true: its checkpoint is requested
  std::set<PartitionId> unopened_;       // their cursors are not requested yet
  std::map<PartitionId, CapturedPartition> captured_;
  std::size_t missing_cursors_;
};

}  // namespace kvorum::node
