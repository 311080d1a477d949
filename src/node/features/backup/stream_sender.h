// Sends captured partitions to the node that takes a backup, one after another, as numbered pieces.
// It reads ahead as far as the link's window and the receiver's credit allow.
#pragma once

#include <deque>
#include <optional>

#include "node/base/cluster/queries.h"
#include "node/base/runtime.h"
#include "node/features/backup/messages.h"
#include "raft/chunk_queue.h"

namespace kvorum::node {

// From the receiver. Its numbers only rise, so it may be lost, repeated or overtaken.
struct StreamCredit {
  std::uint64_t received = 0;     // pieces, without a gap
  std::uint64_t limit_bytes = 0;  // a further piece may begin up to this offset in the stream
  std::size_t piece_bytes = 0;
  bool as_rdb = false;
  bool resends = false;  // the next piece is overdue

  static void each_field(auto& self, auto& field) {
    field(self.received, self.limit_bytes, self.piece_bytes, self.as_rdb, self.resends);
    field.require(self.piece_bytes > 0 && self.piece_bytes <= kTransferChunkBytes);
  }
};

struct StreamPiece {
  std::uint64_t number = 0;
  std::optional<ErrorCode> error;
  Bytes data;  // an encoded RecordsPiece, or the error's text

  static void each_field(auto& self, auto& field) {
    std::uint32_t code = self.error ? static_cast<std::uint32_t>(*self.error) + 1 : 0;
    field(self.number);
    field.fixed(code);
    field.rest(self.data);
    if (code != 0) {
      field.require(is_error_code(code - 1));
      field.on_decoded(self.error, [code](auto& out) { out = static_cast<ErrorCode>(code - 1); });
    }
  }
};

class StreamSender {
 public:
  // `request` is the first kStream.
  StreamSender(Runtime& runtime, Queries& queries, NodeId receiver, const BackupMessage& request);

  void on_credit(const StreamCredit& credit);
  const StreamCredit& credit() const { return credit_; }
  // Sends a piece if it can. Returns the partition to read now, whose result goes to on_read().
  std::optional<PartitionId> advance();
  void on_read(Result<Bytes> encoded, bool ends_partition);

 private:
  Runtime& runtime_;
  Queries& queries_;
  NodeId receiver_;
  BackupMessage envelope_;
  std::deque<PartitionId> unread_;
  StreamCredit credit_;
  raft::ChunkQueue<StreamPiece> pieces_;
  std::uint64_t read_bytes_ = 0;
  std::optional<Instant> reading_since_;
  Timer pause_{runtime_.timers()};
};

}  // namespace kvorum::node
