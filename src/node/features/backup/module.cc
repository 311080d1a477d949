#include "node/features/backup/module.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "node/base/cluster/last_backup.h"
#include "node/base/version.h"
#include "node/features/backup/messages.h"
#include "node/features/backup/sync_request.h"
#include "rdb/writer.h"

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
    timeout = kNoTimeout;  // each step of a backup has its own
  }

  Result<void> start(Session& session, const Command&) override {
    return starts_ ? module_.start(session.id, Backup::Format::kBackup) : Result<void>();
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

 private:
  BackupModule& module_;
  bool starts_;
  Result<std::optional<Bytes>> piece_;
};

BackupModule::BackupModule(const Deps& deps)
    : deps_(deps),
      pages_(deps.leaderless.replica, deps.leaderless.fencing, deps.cluster.queries,
             deps.runtime.pacer(), deps.runtime.self()) {
  deps.cluster.query_router.add(PeerOp::kBackup, *this);
  deps.handlers.on_request(Handler::kKvBackup, [this](Args args) -> Result<RequestPtr> {
    if (args.size() == 2 && same_word(args[1], "DONE")) {
      return make_last_backup_change(deps_.cluster.changes,
                                     std::bind_front(&BackupModule::take_downloaded, this));
    }
    const bool starts = same_word(args[1], "START");
    if (args.size() != 2 || (!starts && !same_word(args[1], "NEXT"))) {
      return deps_.history.make_request(args);
    }
    deps_.runtime.pacer().discount_request();
    return std::make_unique<PieceRequest>(*this, starts);
  });
  deps.handlers.on_reply(Handler::kReplconf, std::bind_front(&BackupModule::configure_sync, this));
  deps.handlers.on_request(Handler::kSync, [this](Args) -> Result<RequestPtr> {
    return std::make_unique<SyncRequest>(
        deps_.runtime, deps_.sessions,
        SyncRequest::Source{std::bind_front(&BackupModule::start_sync, this),
                            std::bind_front(&BackupModule::next_piece, this)});
  });
}

void BackupModule::configure_sync(const Session& session, Args args, ReplyWriter& reply) {
  if (args.size() % 2 == 0) {
    return reply.error({ErrorCode::kSyntax, {}});
  }
  const auto earlier = wants_rdb_only_.find(session.id);
  bool rdb_only = earlier != wants_rdb_only_.end();
  auto request = rdb_only ? earlier->second : RdbRequest();
  for (std::size_t i = 1; i < args.size(); i += 2) {
    if (same_word(args[i], "rdb-only") && args[i + 1] == "1") {
      rdb_only = true;
    } else if (same_word(args[i], "map-db")) {
      if (const auto added =
              add_database_number(deps_.cluster.metadata.keyspaces(), args[i + 1], request.numbers);
          !added) {
        return reply.error(added.error());
      }
    } else if (same_word(args[i], "capa")) {
      request.reads_omissions |= args[i + 1] == rdb::kOmissionsCapability;
    } else {
      return refuse(reply, fmt::format("REPLCONF {} {} is not supported", kvorum::shown(args[i]),
                                       kvorum::shown(args[i + 1])));
    }
  }
  if (rdb_only) {
    wants_rdb_only_[session.id] = std::move(request);
  } else if (!request.numbers.empty()) {
    return refuse(reply, "REPLCONF map-db needs REPLCONF rdb-only 1");
  }
  reply.status("OK");
}

// A replica would load the file, and then wait for writes that never come.
Result<void> BackupModule::start_sync(ConnId conn) {
  if (!wants_rdb_only_.contains(conn)) {
    return fail(ErrorCode::kGeneric,
                "kvorum has no Redis replicas; export its data with kvorum export, or with "
                "redis-cli --rdb from Redis 6.2 or later");
  }
  return start(conn, Backup::Format::kRdb, wants_rdb_only_.at(conn));
}

Result<void> BackupModule::start(ConnId conn, Backup::Format format, RdbRequest requested) {
  at_end_.erase(conn);
  if (backup_ != nullptr) {
    return fail(ErrorCode::kBusy, "this node is already taking a backup");
  }
  backup_ =
      std::make_unique<Backup>(Backup::Deps{deps_.runtime, deps_.disk, deps_.memory, deps_.cluster,
                                            deps_.partitions, deps_.ordered.marker_gate,
                                            deps_.leaderless.replica, pages_, deps_.ordered.groups},
                               conn, format, std::move(requested));
  expiry_.set(deps_.runtime.now().mono + kBackupIdleTimeout);
  deps_.runtime.log(LogLevel::kInfo, "backup started");
  return {};
}

Result<std::optional<Bytes>> BackupModule::next_piece(ConnId conn) {
  if (at_end_.contains(conn)) {
    return std::optional(Bytes());
  }
  if (backup_ == nullptr || backup_->conn() != conn) {
    return fail(ErrorCode::kGeneric,
                "this connection has no backup in progress; one ends after {} idle minutes",
                kBackupIdleTimeout / std::chrono::minutes(1));
  }
  expiry_.set(deps_.runtime.now().mono + kBackupIdleTimeout);
  auto piece = backup_->next_piece();
  if (!piece) {
    end("failed: " + piece.error().detail);
  } else if (*piece == Bytes()) {
    if (const auto time = backup_->time()) {
      downloaded_[conn] = *time;
    }
    at_end_.insert(conn);
    end("finished");
  }
  return piece;
}

Result<WallMs> BackupModule::take_downloaded(ConnId conn) {
  const auto found = downloaded_.extract(conn);
  if (found.empty()) {
    return fail(ErrorCode::kGeneric, "this connection has not read a complete backup");
  }
  return found.mapped();
}

void BackupModule::end(ByteView outcome) {
  deps_.runtime.log(LogLevel::kInfo, fmt::format("backup {}", outcome));
  deps_.cluster.queries.take(backup_->conn());

  deps_.runtime.wake(backup_->conn());
  expiry_.cancel();
  ended_.push_back(std::move(backup_));
}

bool BackupModule::on_query(const Query& query) {
  using Type = BackupMessage::Type;
  const auto message = BackupMessage::of(query);
  if (!message) {
    return false;
  }
  if (message->type == Type::kReadPage) {
    pages_.serve(query);
  } else if (message->type == Type::kPrepare) {
    bool is_writing = false;
    for (const auto id : message->partitions) {
      auto* const partition = deps_.partitions.find(id);
      is_writing = (partition != nullptr && partition->prepare_backup()) || is_writing;
    }
    deps_.cluster.queries.tell(
        BackupMessage{is_writing ? Type::kPreparing : Type::kPrepared, message->partitions}
            .to_query(query.to, query.from));
  } else if (message->type < Type::kCaptured) {
    if (const auto marker = BackupMarker::decode(message->body)) {
      on_marker(*message, *marker, query.from);
    }
  } else if (const auto source = sources_.find(message->marker_id); source != sources_.end()) {
    source->second.on_message(*message);
  } else if (message->type == Type::kKeep || message->type == Type::kStream) {
    deps_.cluster.queries.tell(
        BackupMessage{Type::kRelease, message->partitions, message->marker_id}.to_query(
            query.to, query.from));
  } else if (backup_ != nullptr) {
    backup_->on_message(*message, query.from);
  }
  return true;
}

void BackupModule::on_marker(const BackupMessage& message, const BackupMarker& marker,
                             NodeId from) {
  auto& gate = deps_.ordered.marker_gate;
  if (message.type == BackupMessage::Type::kCommitted) {
    for (const auto id : message.partitions) {
      gate.on_committed(id, marker);
    }
  } else if (message.type == BackupMessage::Type::kLogMarker) {
    if (auto* const partition = deps_.partitions.find(message.partitions.front())) {
      partition->log_marker(marker);
    }
  } else if (!gate.is_committed(marker.id, message.partitions.front()) ||
             KVORUM_MUTANT(kEarlyRelease)) {  // else it is a duplicate
    sources_.try_emplace(
        marker.id, BackupSource::Deps{deps_.runtime, deps_.cluster.queries, deps_.partitions, gate},
        from, marker, message.partitions);
  }
}

void BackupModule::on_cursor(CursorDone done) {
  if (const auto source = sources_.find(done.job.id); source != sources_.end()) {
    source->second.on_cursor(std::move(done));
  } else if (backup_ != nullptr) {
    backup_->on_cursor(std::move(done));
  }
}

void BackupModule::on_transfer(NodeId peer, Instant since) {
  if (backup_ != nullptr) {
    backup_->on_transfer(peer, since);
  }
}

void BackupModule::on_disconnect(ConnId conn) {
  wants_rdb_only_.erase(conn);
  downloaded_.erase(conn);
  at_end_.erase(conn);
  if (backup_ != nullptr && backup_->conn() == conn) {
    end("cancelled: its client disconnected");
  }
}

void BackupModule::drain(Output& out) {
  if (backup_ != nullptr && expiry_.is_due(deps_.runtime.now().mono)) {
    end("cancelled: its client was idle");
  }
  for (auto source = sources_.begin(); source != sources_.end();) {
    source = source->second.drain(out) ? std::next(source) : sources_.erase(source);
  }
  for (const auto& ended : std::exchange(ended_, {})) {
    ended->close(out);
  }
  if (backup_ != nullptr) {
    backup_->drain(out);
  }
}

}  // namespace kvorum::node
