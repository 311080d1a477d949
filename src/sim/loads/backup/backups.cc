#include "sim/loads/backup/backups.h"

#include <fmt/format.h>

#include <utility>
#include <variant>

#include "model/cluster/meta.h"
#include "node/features/backup/checker.h"
#include "sim/invariants/probe.h"
#include "sim/loads/backup/restored_cluster.h"
#include "sim/loads/cache/cache_load.h"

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

HistoryRecord BackupFile::as_read() const {
  HistoryRecord read;
  read.node = node.value();
  read.start_ns = start.time_since_epoch().count();
  read.end_ns = cut.time_since_epoch().count();
  read.level = "linearizable";
  return read;
}

void Backups::start() {
  copies_data(options_) && !evicts_any_key(options_) ? ledger_.start() : void();
  if (options_.backup_ms > 0) {
    repeat(options_.backup_ms * 1ms, [this] { current_ ? void() : begin(); });
  }
}

void Backups::on_faults_end() {
  stop();
  ledger_.stop();
}

void Backups::begin() {
  current_ = BackupFile{caller_.any_node(random_), cluster_.now()};
  conn_ = caller_.open(current_->node);
  caller_.send(conn_, {"KV.BACKUP", "START"}, kPieceTimeout,
               [this](const wire::Reply& reply) { on_piece(reply); });
  ledger_.hurry();
}

void Backups::on_piece(const wire::Reply& reply) {
  if (!reply.is_error() && !reply.is_nil()) {
    current_->cut = current_->bytes.empty() ? cluster_.now() : current_->cut;
    current_->bytes += reply.text;
    return caller_.send(conn_, {"KV.BACKUP", "NEXT"}, kPieceTimeout,
                        [this](const wire::Reply& next) { on_piece(next); });
  }
  caller_.close(conn_);
  auto file = std::move(*current_);
  current_.reset();
  file.end = cluster_.now();
  if (reply.is_error()) {
    ++counts_["backups failed"];
    last_error_ = reply.text;
    return;
  }
  const auto name = fmt::format("the backup that node {} began at {} ms", file.node.value(),
                                file.start.time_since_epoch() / 1ms);
  if (const auto verified = verify(file); !verified) {
    cluster_.fail(Failure::kSafety, "a backup is intact", name + ": " + verified.error().detail);
  }
  ledger_.check_entries(file.entries, file.start, cluster_.now(), loss_, name);
  ++counts_["backups"];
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
        cluster_.watch().digest_at(partition.id, machine.applied(), machine.log_time());
    return original.value_or(machine.digest()) == machine.digest()
               ? Result<void>()
               : fail(ErrorCode::kCorrupt, "partition {} differs from its replicas at entry {}",
                      partition.id.value(), machine.applied().value());
  });
  return file.each_frame([&](const node::BackupFrame& frame) {
    file.has_warning = file.has_warning || std::holds_alternative<node::BackupWarning>(frame);
    if (const auto* header = std::get_if<node::BackupHeader>(&frame)) {
      file.table = header->keyspaces;
    } else if (const auto* records = std::get_if<node::BackupRecords>(&frame)) {
      const auto* notes = file.table.find(kNotesKeyspace);
      file.has_notes |= records->keys > 0 && notes != nullptr && notes->has(records->partition);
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
    cluster_.fail(Failure::kLiveness, "not converged",
                  "without faults, a backup fails with -" + last_error_);
  }
}

void Backups::check_last() {
  if (!has_features(options_)) {
    return;
  }
  const auto contents = ledger_.read(caller_, world_.node_for_last_checks());
  check_ledger(contents);
  options_.backup_ms > 0 ? take_last() : void();
  if (kept_ && cluster_.failure() == Failure::kNone) {
    check_restore(*kept_, contents);
  }
}

void Backups::check_ledger(const Ledger::Contents& contents) {
  const auto now = cluster_.now();
  ledger_.check_entries(contents.entries, now, now, loss_, "the cluster");
  // These faults can take all replicas of a leaderless partition.
  if (options_.disk_lost_ms > 0 || options_.member_ms > 0 || options_.lose_majority_ms > 0 ||
      options_.unmount_ms > 0 || options_.fence_ms < Options().fence_ms) {
    return;
  }
  for (const auto& note : ledger_.notes_before(now)) {
    if (!contents.notes.contains(note)) {
      cluster_.fail(Failure::kSafety, "acknowledged notes stay", "the cluster lacks " + note);
    }
  }
}

void Backups::check_restore(const BackupFile& file, const Ledger::Contents& surviving) {
  ++counts_["restores"];
  RestoredCluster restored(cluster_, world_.sink());
  restored.boot(file);
  auto& caller = restored.caller();
  auto& copy = caller.cluster();
  const NodeId node(static_cast<std::uint32_t>(copy.servers().size()));
  const auto contents = ledger_.read(caller, node);
  if (contents.entries != file.entries) {
    copy.fail(Failure::kSafety, "a restore serves the backup",
              fmt::format("it has {} entries, and the backup {}", contents.entries.size(),
                          file.entries.size()));
  }
  // A note that the original still has was on one of its replicas during the backup.
  for (const auto& note : ledger_.notes_before(file.start)) {
    if (file.has_notes && !file.has_warning && surviving.notes.contains(note) &&
        !contents.notes.contains(note)) {
      copy.fail(Failure::kSafety, "a restore serves the backup", "it lacks " + note);
    }
  }
  world_.call_loads(&Load::check_restored, caller, file);
  probe_cluster(caller, node, "restored");
  cluster_.fail_like(copy, "in the restored cluster, ");
}

const LoadType kBackups = {.create = create_load<Backups>};

}  // namespace kvorum::sim
