#include "node/features/backup/stream_sender.h"

#include <algorithm>
#include <utility>

namespace kvorum::node {

StreamSender::StreamSender(Runtime& runtime, Queries& queries, NodeId receiver,
                           const BackupMessage& request)
    : runtime_(runtime),
      queries_(queries),
      receiver_(receiver),
      envelope_{BackupMessage::Type::kPiece, {request.partitions.front()}, request.marker_id},
      unread_(request.partitions.begin(), request.partitions.end()),
      pieces_(&runtime.windows(), receiver) {}

void StreamSender::on_credit(const StreamCredit& credit) {
  const auto limit = std::max(credit_.limit_bytes, credit.limit_bytes);
  credit_ = credit;
  credit_.limit_bytes = limit;
  pieces_.acknowledge_before(credit.received);
  if (credit.resends && credit.received == pieces_.oldest() && !pieces_.waits_for_link()) {
    pieces_.rewind();
  }
}

std::optional<PartitionId> StreamSender::advance() {
  pause_.cancel();
  if (pieces_.may_send()) {
    const auto body = encode_message(pieces_.take_unsent());
    auto message = envelope_;
    message.body = body;
    queries_.tell(message.to_query(runtime_.self(), receiver_));
  }
  if (pieces_.may_send()) {
    runtime_.continue_at_once();
  }
  if (reading_since_ || unread_.empty() || read_bytes_ > credit_.limit_bytes ||
      !pieces_.may_read()) {
    return std::nullopt;
  }
  const auto now = runtime_.now().mono;
  if (const auto ready_at = runtime_.pacer().ready_at(Pacer::kBackup); now < ready_at) {
    pause_.set(ready_at);
    return std::nullopt;
  }
  reading_since_ = now;
  return unread_.front();
}

void StreamSender::on_read(Result<Bytes> encoded, bool ends_partition) {
  const auto began = std::exchange(reading_since_, std::nullopt);
  if (!began) {
    return;
  }
  if (!encoded) {
    unread_.clear();
    return pieces_.push({pieces_.next_to_read(), encoded.error().code, encoded.error().detail});
  }
  if (ends_partition) {
    unread_.pop_front();
  }
  read_bytes_ += encoded->size();
  runtime_.pacer().on_chunk(Pacer::kBackup, encoded->size(), *began);
  pieces_.push({pieces_.next_to_read(), std::nullopt, std::move(*encoded)});
}

}  // namespace kvorum::node
