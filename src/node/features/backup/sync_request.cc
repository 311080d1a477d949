#include "node/features/backup/sync_request.h"

#include <fmt/format.h>

#include <utility>

#include "base/check.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kSyncPartBytes = std::size_t{512} << 10;

}  // namespace

SyncRequest::SyncRequest(Runtime& runtime, Sessions& sessions, Source source)
    : runtime_(runtime), sessions_(sessions), source_(std::move(source)) {
  timeout = kNoTimeout;  // the backup has its own
}

bool SyncRequest::ready(Session& session) {
  if (outcome_ || !sessions_.has_room(session)) {
    return outcome_.has_value();
  }
  if (sent_ == piece_.size()) {
    auto next = source_.next_piece(session.id);
    if (next && !*next) {
      return false;
    }
    if (!next || (*next)->empty()) {
      outcome_ = next.transform([](const auto&) {});
      return true;
    }
    piece_ = std::move(**next);
    sent_ = 0;
  }
  send_part(session);
  runtime_.yield(session.id);
  return false;
}

void SyncRequest::send_part(Session& session) {
  auto& writer = sessions_.reply(session);
  if (delimiter_.empty()) {
    while (delimiter_.size() < rdb::kDelimiterBytes) {
      delimiter_ += fmt::format("{:08x}", static_cast<std::uint32_t>(runtime_.random().next()));
    }
    writer.unframed("$EOF:" + delimiter_ + "\r\n");
  }
  const auto part = ByteView(piece_).substr(sent_, kSyncPartBytes);
  sent_ += part.size();
  checksum_.add(part);
  writer.unframed(part);
}

void SyncRequest::reply(Session& session) {
  auto& connections = sessions_.connections();
  const bool failed = outcome_ && !*outcome_;
  if (failed && !is_streaming()) {
    return sessions_.reply(session).error(outcome_->error());
  }
  connections.omit_reply(session.id);
  if (!outcome_) {
    return connections.cut(session.id);
  }
  if (failed) {
    return connections.close_after_replies(session.id);  // no error fits inside the file
  }
  CHECK(is_streaming() && sent_ == piece_.size(), "the RDB file ends before all of it is sent");
  Bytes end;
  put_fixed(end, rdb::Opcode::kEnd);
  checksum_.add(end);
  put_fixed(end, checksum_.value());
  sessions_.reply(session).unframed(end + delimiter_);
}

}  // namespace kvorum::node
