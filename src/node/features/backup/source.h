// Captures placed partitions for another node's backup, and sends it their records.
#pragma once

#include <optional>

#include "node/base/cluster/queries.h"
#include "node/base/runtime.h"
#include "node/features/backup/capture.h"
#include "node/features/backup/messages.h"
#include "node/features/backup/stream_sender.h"

namespace kvorum::node {

struct RecordsPiece {
  bool is_last = false;  // of its partition
  std::uint64_t keys = 0;
  Bytes records;

  static void each_field(auto& self, auto& field) {
    field(self.is_last, self.keys);
    field.rest(self.records);
  }
};

class BackupSource {
 public:
  static constexpr Duration kKeepInterval = 5s;
  // A receiver's wait for a piece, which doubles with each attempt.
  static constexpr Duration kFirstReadRetry = 1s;
  static constexpr int kMaxReadAttempts = 5;
  static constexpr ByteView kEndedReason = "it has restarted, or has given up this backup";

  struct Deps {
    Runtime& runtime;
    Queries& queries;
    const Partitions& partitions;
    MarkerGate& gate;
  };

  BackupSource(const Deps& deps, NodeId receiver, const BackupMarker& marker,
               std::vector<PartitionId> ids);

  void on_message(const BackupMessage& message);
  void on_cursor(CursorDone done);
  // Returns false once it has ended.
  bool drain(Output& out);

 private:
  void tell(const BackupMessage& message) const;
  // Returns false if the partition has no open cursor.
  bool start_read(PartitionId id, std::size_t max_bytes, bool as_rdb);

  Deps deps_;
  NodeId receiver_;
  BackupMarker marker_;
  std::vector<PartitionId> ids_;
  Capture capture_;
  Instant started_;
  Instant heard_at_;
  bool has_ended_ = false;
  bool has_told_commit_ = false;
  std::optional<CursorJob> read_;  // to be sent to the disk
  std::optional<StreamSender> stream_;
};

}  // namespace kvorum::node
