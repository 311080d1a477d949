#include "sim/loads/backup/backups.h"

#include <fmt/format.h>

#include <utility>
#include <variant>

#include "model/meta.h"
#include "node/backup/checker.h"
#include "sim/engine/chance.h"

namespace kvorum::sim {
namespace {

constexpr Duration kPieceTimeout = 3s;  // the tool waits longer, but a run is short

}  // namespace

Result<void> BackupFile::each_frame(
    const std::function<Result<void>(const node::BackupFrame&)>& visit) const {
  node::BackupDecoder decoder;
  decoder.feed(bytes);
  for (;;) {
    const auto frame = decoder.next();
    if (!frame || !*frame) {
      return frame.and_then([&decoder](const auto&) { return decoder.finish(); });
    }
    if (auto visited = visit(**frame); !visited) {
      return visited;
    }
  }
}

Backups::Backups(Caller& caller, Ledger& ledger, const Loss& loss)
    : caller_(caller),
      ledger_(ledger),
      loss_(loss),
      random_(chance_of(caller.cluster().options().seed, "backups")) {}

void Backups::wait() {
  const std::chrono::milliseconds mean(caller_.cluster().options().backup_ms);
  caller_.cluster().events().after(draw_exponential(random_, mean), [this] {
    if (!stopping_) {
      current_ ? void() : begin();
      wait();
    }
  });
}

void Backups::begin() {
  current_ = BackupFile{caller_.any_node(random_), caller_.cluster().now()};
  conn_ = caller_.open(current_->node);
  caller_.send(conn_, {"KV.BACKUP", "START"}, kPieceTimeout,
               [this](const wire::Reply& reply) { on_piece(reply); });
  ledger_.hurry();
}

void Backups::on_piece(const wire::Reply& reply) {
  auto& cluster = caller_.cluster();
  if (!reply.is_error() && !reply.is_nil()) {
    current_->cut = current_->bytes.empty() ? cluster.now() : current_->cut;
    current_->bytes += reply.text;
    return caller_.send(conn_, {"KV.BACKUP", "NEXT"}, kPieceTimeout,
                        [this](const wire::Reply& next) { on_piece(next); });
  }
  caller_.close(conn_);
  auto file = std::move(*current_);
  current_.reset();
  file.end = cluster.now();
  if (reply.is_error()) {
    ++failed_;
    last_error_ = reply.text;
    return;
  }
  const auto name = fmt::format("the backup that node {} began at {} ms", file.node.value(),
                                file.start.time_since_epoch() / 1ms);
  if (const auto verified = verify(file); !verified) {
    cluster.fail(Failure::kSafety, "a backup is intact", name + ": " + verified.error().detail);
  }
  ledger_.check_entries(file.entries, file.start, cluster.now(), loss_, name);
  if (random_.below(++taken_) == 0) {
    kept_ = std::move(file);
  }
}

Result<void> Backups::verify(BackupFile& file) const {
  const auto keys = ledger_.entry_keys();
  node::BackupChecker checker([&](const node::BackupPartition& partition, auto& machine) {
    for (const auto& key : keys) {
      if (machine.version_of(key).packed != 0) {
        file.entries.insert(key);
      }
    }
    if (partition.id != kMetaPartition) {
      file.digests[partition.id] = machine.digest();
    }
    const auto original =
        caller_.cluster().watch().digest_at(partition.id, machine.applied(), machine.log_time());
    return original.value_or(machine.digest()) == machine.digest()
               ? Result<void>()
               : fail(ErrorCode::kCorrupt, "partition {} differs from its replicas at entry {}",
                      partition.id.value(), machine.applied().value());
  });
  return file.each_frame([&](const node::BackupFrame& frame) {
    file.has_warning = file.has_warning || std::holds_alternative<node::BackupWarning>(frame);
    if (const auto* header = std::get_if<node::BackupHeader>(&frame)) {
      file.table = header->keyspaces;
    }
    return checker.add(frame);
  });
}

void Backups::take_last() {
  const auto is_over = [this] { return !current_; };
  caller_.run_until(30s, is_over);
  const auto before = taken_;
  const bool succeeded = caller_.run_until(30s, [&] {
    begin();
    return caller_.run_until(30s, is_over) && taken_ > before;
  });
  if (!succeeded) {
    caller_.cluster().fail(Failure::kLiveness, "not converged",
                           "without faults, a backup fails with -" + last_error_);
  }
}

}  // namespace kvorum::sim
