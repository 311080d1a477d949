#include "node/features/backup/source.h"

#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr Duration kSourceIdleTimeout = 12 * BackupSource::kKeepInterval;

}  // namespace

BackupSource::BackupSource(const Deps& deps, NodeId receiver, const BackupMarker& marker,
                           std::vector<PartitionId> ids)
    : deps_(deps),
      receiver_(receiver),
      marker_(marker),
      ids_(std::move(ids)),
      capture_(deps.partitions, deps.gate, marker.id, ids_, deps.runtime.now().mono),
      started_(deps.runtime.now().mono),
      heard_at_(started_) {
  for (const auto id : ids_) {
    auto* const partition = deps.partitions.find(id);
    has_ended_ = has_ended_ || partition == nullptr || partition->integrity().has_alarm();
    if (!has_ended_) {
      partition->log_marker(marker);
    }
  }
}

void BackupSource::on_message(const BackupMessage& message) {
  heard_at_ = deps_.runtime.now().mono;
  has_ended_ = has_ended_ || message.type == BackupMessage::Type::kRelease;
  if (message.type == BackupMessage::Type::kKeep && !stream_ && capture_.is_done()) {
    for (const auto& [id, captured] : capture_.captured()) {  // the first ones may be lost
      tell({BackupMessage::Type::kCaptured, {id}, marker_.id, encode_message(captured)});
    }
  }
  if (const auto credit = decode_message<StreamCredit>(message.body);
      credit && message.type == BackupMessage::Type::kStream) {
    if (!stream_) {
      stream_.emplace(deps_.runtime, deps_.queries, receiver_, message);
    }
    stream_->on_credit(*credit);
  }
}

bool BackupSource::start_read(PartitionId id, std::size_t max_bytes, bool as_rdb) {
  const auto captured = capture_.captured().find(id);
  if (!capture_.is_done() || captured == capture_.captured().end() ||
      captured->second.cursor == nullptr) {
    return false;
  }
  const auto bytes = deps_.runtime.pacer().chunk_bytes(Pacer::kBackup, max_bytes);
  const kv::ExportLimits limits{bytes, deps_.runtime.options().kv.command_memory_bytes,
                                captured->second.record.clock_offset};
  read_ = {marker_.id,
           id,
           std::move(captured->second.cursor),
           as_rdb ? std::optional(limits) : std::nullopt,
           bytes,
           NodeId(),
           captured->second.check};
  return true;
}

void BackupSource::on_cursor(CursorDone done) {
  const auto id = done.job.partition;
  const auto captured = capture_.captured().find(id);
  if (captured == capture_.captured().end()) {
    return;  // of an earlier capture, whose request was duplicated
  }
  if (!capture_.is_done()) {
    has_ended_ = !capture_.on_cursor(std::move(done)) || has_ended_;
    if (!has_ended_) {
      tell({BackupMessage::Type::kCaptured, {id}, marker_.id, encode_message(captured->second)});
    }
    return;
  }
  if (!stream_) {
    return;  // of an earlier capture
  }
  const RecordsPiece piece{done.job.cursor == nullptr, done.keys, std::move(done.records)};
  captured->second.cursor = std::move(done.job.cursor);
  if (piece.records.size() >= Answer::kMaxRecordBytes) {
    done.exported =
        fail(ErrorCode::kTooLong, "a key is larger than {} bytes", Answer::kMaxRecordBytes);
  }
  stream_->on_read(done.exported.transform([&piece] { return encode_message(piece); }),
                   piece.is_last);
}

bool BackupSource::drain(Output& out) {
  const auto now = deps_.runtime.now().mono;
  if (stream_ && !has_ended_) {
    const auto id = stream_->advance();
    has_ended_ = id && !start_read(*id, stream_->credit().piece_bytes, stream_->credit().as_rdb);
  }
  if (auto job = std::exchange(read_, std::nullopt)) {
    out.fetches.emplace_back(std::move(*job));
  }
  if (has_ended_ || now >= heard_at_ + kSourceIdleTimeout || !capture_.drain(out) ||
      (capture_.awaits_markers() && now >= started_ + Capture::kTimeout)) {
    capture_.close(out);
    tell({BackupMessage::Type::kRelease, ids_, marker_.id});
    return false;
  }
  const auto is_committed = [this](PartitionId id) {
    return deps_.gate.is_committed(marker_.id, id);
  };
  if (!has_told_commit_ && std::ranges::all_of(ids_, is_committed)) {
    has_told_commit_ = true;
    tell({BackupMessage::Type::kCommitted, ids_, 0, marker_.encode()});
  }
  return true;
}

void BackupSource::tell(const BackupMessage& message) const {
  deps_.queries.tell(message.to_query(deps_.runtime.self(), receiver_));
}

}  // namespace kvorum::node
