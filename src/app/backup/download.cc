#include "app/backup/download.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "app/common/verbs.h"
#include "client/error_reply.h"
#include "node/base/pacer.h"
#include "node/features/backup/checker.h"
#include "raft/transfer_windows.h"

namespace kvorum::app {
namespace {

// The node may wait 50 s for a replica, and the piece must then cross the link to this process.
constexpr Duration kBackupReplyTimeout = 120s;

}  // namespace

BackupDownload::BackupDownload(const client::Endpoint& endpoint)
    : client_({.endpoints = {endpoint}, .request_timeout = kBackupReplyTimeout}) {}

Result<void> BackupDownload::run(BackupInput& input, OutputFile& file,
                                 const BackupInput::Consumer& check) {
  node::BackupChecker checker(node::BackupChecker::Streaming{});
  // A piece is written only after its check, so a pipe never gets the end of a backup that fails.
  Bytes last_piece;
  const auto download = [&] {
    return file.write(last_piece).and_then([&] { return next(); }).transform([&](Bytes bytes) {
      last_piece = bytes;
      return bytes;
    });
  };
  return input.read(download, [&](const node::BackupFrame& frame) {
    if (std::holds_alternative<node::BackupHeader>(frame)) {
      choose_depth();
    }
    return (check ? check(frame) : Result<void>()).and_then([&] { return checker.add(frame); });
  });
}

Result<Bytes> BackupDownload::next() {
  const std::array<ByteView, 2> start{"KV.BACKUP", "START"};
  auto reply = started_ ? next_reply() : client_.call(start, client::Repeat::kHarmless);
  client_.stay(true);
  if (!reply && started_) {
    return fail(ErrorCode::kIo, "the connection to {} broke", to_string(client_.endpoint()));
  }
  if (!reply) {
    return fail(ErrorCode::kIo, "{}", reply.error().detail);
  }
  if (reply->is_error()) {
    return fail(ErrorCode::kIo, "{}: {}", to_string(client_.endpoint()),
                client::is_unknown_command(*reply)
                    ? "this is not the data port of kvorum 0.9.0 or later"
                    : client::explain_error(*reply));
  }
  started_ = true;
  return std::move(reply->text);
}

// Keeps enough requests open to fill the link with the small pieces of a busy node.
void BackupDownload::choose_depth() {
  const auto round_trip = std::min(time_ping(), time_ping());
  depth_ = std::max<std::size_t>(
      raft::TransferWindows::bytes_for(round_trip) / node::Pacer::kSmallChunkBytes, 1);
}

void BackupDownload::report_completion() {
  while (open_ > 0 && client_.receive()) {  // those behind the end of the file
    --open_;
  }
  const std::array<ByteView, 2> request{"KV.BACKUP", "DONE"};
  const auto reply = client_.call(request, client::Repeat::kNever);
  if (!reply || reply->is_error()) {
    complain(kOk, "warning: the backup is complete, but the cluster has not recorded its time: " +
                      (reply ? client::explain_error(*reply) : reply.error().detail));
  }
}

// An error reply takes a round trip too.
Duration BackupDownload::time_ping() {
  const std::array<ByteView, 1> request{"PING"};
  const auto began = std::chrono::steady_clock::now();
  return client_.call(request, client::Repeat::kNever) ? std::chrono::steady_clock::now() - began
                                                       : Duration();
}

Result<wire::Reply> BackupDownload::next_reply() {
  const std::array<ByteView, 2> request{"KV.BACKUP", "NEXT"};
  for (; open_ < depth_; ++open_) {
    if (const auto sent = client_.send(request); !sent) {
      return std::unexpected(sent.error());
    }
  }
  --open_;
  return client_.receive();
}

}  // namespace kvorum::app
