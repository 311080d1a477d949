#include "node/features/backup/stream_reader.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace kvorum::node {

StreamReader::StreamReader(Runtime& runtime, Queries& queries, Setup setup)
    : runtime_(runtime), queries_(queries), setup_(std::move(setup)) {
  if (runtime_.windows().bytes(setup_.source) > 0) {
    send_credit();
  }
}

void StreamReader::send_credit(bool resends) {
  const auto window = KVORUM_MUTANT(kNoBackupCredit)
                          ? 0
                          : std::min(runtime_.windows().bytes(setup_.source), setup_.memory_bytes);
  const StreamCredit credit{received_, taken_bytes_ + window,
                            runtime_.pacer().chunk_bytes(Pacer::kBackup, kTransferChunkBytes),
                            setup_.as_rdb, resends};
  queries_.tell(BackupMessage{BackupMessage::Type::kStream, setup_.partitions, setup_.marker,
                              encode_message(credit)}
                    .to_query(runtime_.self(), setup_.source));
  has_begun_ = true;
}

void StreamReader::on_message(const BackupMessage& message) {
  runtime_.wake(setup_.conn);
  is_released_ = is_released_ || message.type == BackupMessage::Type::kRelease;
  auto piece = message.type == BackupMessage::Type::kPiece
                   ? decode_message<StreamPiece>(message.body)
                   : std::nullopt;
  if (!piece || piece->number < received_ || pieces_.contains(piece->number) ||
      (piece->number > taken_ && share_.bytes() > 2 * raft::TransferWindows::kMaxBytes)) {
    return;
  }
  share_.set(share_.bytes() + sizeof(StreamPiece) + piece->data.size());
  const auto number = piece->number;
  pieces_.emplace(number, std::move(*piece));
  while (pieces_.contains(received_)) {
    ++received_;
  }
  if (!retry_.is_pending()) {  // otherwise next() follows
    send_credit();
  }
}

Result<std::optional<RecordsPiece>> StreamReader::next() {
  const auto source = setup_.source.value();
  if (const auto entry = pieces_.extract(taken_)) {
    const auto& piece = entry.mapped();
    share_.set(share_.bytes() - sizeof piece - piece.data.size());
    auto records = piece.error ? std::nullopt : decode_message<RecordsPiece>(piece.data);
    if (!records) {
      return fail(piece.error.value_or(ErrorCode::kCorrupt), "node {}: {}", source,
                  piece.error ? piece.data : "a malformed answer");
    }
    ++taken_;
    taken_bytes_ += piece.data.size();
    attempts_ = 0;
    retry_.cancel();
    send_credit();
    return records;
  }
  if (is_released_) {
    return fail(ErrorCode::kRefused, "node {}: {}", source, BackupSource::kEndedReason);
  }
  if (retry_.is_pending()) {
    return std::nullopt;
  }
  if (attempts_ == BackupSource::kMaxReadAttempts) {
    return fail(ErrorCode::kTimeout, "node {} has stopped sending its partitions", source);
  }
  if (!has_begun_ || attempts_ > 0) {
    send_credit(attempts_ > 0);
  }
  retry_.set(runtime_.now().mono + BackupSource::kFirstReadRetry * (1 << attempts_++));
  return std::nullopt;
}

}  // namespace kvorum::node
