#include "node/backup/remote_reader.h"

namespace kvorum::node {

Result<std::optional<RecordsPiece>> RemoteReader::next(std::uint64_t marker, NodeId source,
                                                       PartitionId id, RecordsRequest request) {
  if (retry_.is_pending() && !queries_.settled(conn_)) {
    return std::nullopt;
  }
  for (const auto& [query, answer] : queries_.take(conn_)) {
    if (!answer || answer->refused == ErrorCode::kTimeout ||
        answer->refused == ErrorCode::kNoQuorum) {
      continue;
    }
    auto piece = answer->refused ? std::nullopt : decode_message<RecordsPiece>(answer->reply);
    if (!piece) {
      return fail(answer->refused.value_or(ErrorCode::kCorrupt), "node {}: {}", source.value(),
                  answer->refused ? answer->reply : "a malformed answer");
    }
    ++piece_;
    attempts_ = 0;
    retry_.cancel();
    return piece;
  }
  if (retry_.is_pending()) {
    return std::nullopt;
  }
  if (attempts_ == BackupSource::kMaxReadAttempts) {
    return fail(ErrorCode::kTimeout, "node {} has stopped sending partition {}", source.value(),
                id.value());
  }
  request.piece = piece_;
  queries_.ask(
      conn_, BackupMessage{BackupMessage::Type::kReadRecords, {id}, marker, encode_message(request)}
                 .to_query(runtime_.self(), source));
  retry_.set(runtime_.now().mono + BackupSource::kFirstReadRetry * (1 << attempts_++));
  return std::nullopt;
}

}  // namespace kvorum::node
