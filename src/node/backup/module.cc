#include "node/backup/module.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "node/backup/messages.h"
#include "node/version.h"

namespace kvorum::node {
namespace {

// An open backup keeps old data files from being deleted.
constexpr Duration kBackupIdleTimeout = std::chrono::minutes(10);

}  // namespace

// KV.BACKUP START and KV.BACKUP NEXT. Both reply with the next piece of the file, or nil at its
// end.
class BackupModule::PieceRequest final : public Request {
 public:
  PieceRequest(BackupModule& module, bool starts) : module_(module), starts_(starts) {
    if (starts) {
      timeout = kNoTimeout;  // the cut has its own
    }
  }

  Result<void> start(Session& session, const Command&) override {
    return starts_ ? module_.start(session.id) : Result<void>();
  }
  bool ready(Session& session) override {
    if (piece_ && !*piece_) {
      piece_ = module_.next_piece(session.id);
    }
    return !piece_ || piece_->has_value();
  }
  void reply(Session& session) override {
    auto& writer = module_.deps_.sessions.reply(session);
    if (!piece_) {
      return writer.error(piece_.error());
    }
    const auto bytes = std::exchange(*piece_, std::nullopt).value_or(Bytes());
    bytes.empty() ? writer.nil() : writer.bulk(bytes);
  }
  // The backup goes on without silent replicas, and waits for a slow disk.
  std::optional<Error> cancel(Session& session) override {
    module_.deps_.cluster.queries.give_up(session.id);
    return std::nullopt;
  }

 private:
  BackupModule& module_;
  bool starts_;
  Result<std::optional<Bytes>> piece_;
};

BackupModule::BackupModule(const Deps& deps)
    : deps_(deps),
      pages_(deps.leaderless.replica, deps.leaderless.fencing, deps.cluster.queries,
             deps.runtime.self()) {
  deps.handlers.on_request(Handler::kKvBackup, [this](Args args) -> Result<RequestPtr> {
    const bool starts = same_word(args[1], "START");
    if (!starts && !same_word(args[1], "NEXT")) {
      return fail(ErrorCode::kSyntax);
    }
    return std::make_unique<PieceRequest>(*this, starts);
  });
}

Result<void> BackupModule::start(ConnId conn) {
  if (!deps_.cluster.metadata.is_formed()) {
    return tl::unexpected(deps_.cluster.health.not_formed());
  }
  if (!deps_.cluster.version.allows(kBackupSince)) {
    return fail(ErrorCode::kRefused,
                "a backup needs cluster version {}, which begins once all nodes are up with this "
                "release",
                kBackupSince);
  }
  if (backup_ != nullptr) {
    return fail(ErrorCode::kBusy, "this node is already taking a backup");
  }
  backup_ = std::make_unique<Backup>(
      Backup::Deps{deps_.runtime, deps_.cluster, deps_.partitions, deps_.ordered.marker_gate,
                   deps_.leaderless.replica, pages_},
      conn);
  deps_.runtime.log(LogLevel::kInfo, "backup started");
  return {};
}

Result<std::optional<Bytes>> BackupModule::next_piece(ConnId conn) {
  if (backup_ == nullptr || backup_->conn() != conn) {
    return fail(ErrorCode::kGeneric,
                "this connection has no backup in progress; one ends after {} idle minutes",
                kBackupIdleTimeout / std::chrono::minutes(1));
  }
  expires_ = deps_.runtime.now().mono + kBackupIdleTimeout;
  auto piece = backup_->next_piece();
  if (!piece) {
    end("failed: " + piece.error().detail);
  } else if (*piece == Bytes()) {
    end("finished");
  }
  return piece;
}

void BackupModule::end(ByteView outcome) {
  deps_.runtime.log(LogLevel::kInfo, fmt::format("backup {}", outcome));
  deps_.cluster.queries.take(backup_->conn());
  deps_.ordered.marker_gate.release_all();
  deps_.runtime.wake(backup_->conn());
  ended_.push_back(std::move(backup_));
}

bool BackupModule::on_query(const Query& query) {
  const auto message = BackupMessage::of(query);
  if (message && message->type == BackupMessage::Type::kReadPage) {
    pages_.serve(query);
  } else if (message) {
    auto* const partition = deps_.partitions.find(message->partition);
    if (const auto marker = BackupMarker::decode(message->marker); marker && partition != nullptr) {
      partition->log_marker(*marker);
    }
  }
  return message.has_value();
}

void BackupModule::on_cursor(CursorDone done) {
  if (backup_ != nullptr) {
    backup_->on_cursor(std::move(done));
  }
}

void BackupModule::on_disk_write() {
  if (backup_ != nullptr) {
    backup_->on_disk_write();
  }
}

void BackupModule::on_disconnect(ConnId conn) {
  if (backup_ != nullptr && backup_->conn() == conn) {
    end("cancelled: its client disconnected");
  }
}

void BackupModule::drain(Output& out) {
  if (backup_ != nullptr && deps_.runtime.now().mono >= expires_) {
    end("cancelled: its client was idle");
  }
  for (const auto& ended : std::exchange(ended_, {})) {
    ended->close(out);
  }
  if (backup_ != nullptr) {
    backup_->drain(out);
  }
}

Instant BackupModule::wake_at() const {
  return backup_ != nullptr ? std::min(backup_->wake_at(), expires_) : Instant::max();
}

}  // namespace kvorum::node
