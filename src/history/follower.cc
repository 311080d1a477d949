#include "history/follower.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "model/keyspaces/partitions.h"

namespace kvorum::history {
namespace {

// A restart checks only the entries in this last part of the log, because the nodes cannot wait for
// long. Replay checks all that it uses.
constexpr std::uint64_t kResumeCheckedBytes = std::uint64_t{1} << 30;

}  // namespace

Result<void> BaseJob::check(const node::BackupHeader& header) const {
  if (header.cluster != cluster || header.keyspaces.members.recovery != recovery) {
    return fail(ErrorCode::kIdentity, "the cluster was replaced or recovered meanwhile");
  }
  return {};
}

Result<Follower> Follower::open(Options options) {
  return lock_directory(options.directory).and_then([&](File lock) {
    Follower follower(std::move(options), std::move(lock));
    return list_directory(follower.options_.directory)
        .and_then([&](const Listing& listing) { return follower.resume(listing); })
        .transform([&] { return std::move(follower); });
  });
}

Result<void> Follower::resume(const Listing& listing) {
  const auto last_log = listing.logs.empty() ? 0 : listing.logs.back();
  const auto last_base = listing.bases.empty() ? 0 : listing.bases.back();
  header_.number = std::max(last_log, last_base);
  if (header_.number == 0) {
    return {};
  }
  const auto resumed = last_log >= last_base
                           ? resume_log()
                           : fail(ErrorCode::kCorrupt, "{} is missing",
                                  log_path(options_.directory, last_base).string());
  if (resumed || resumed.error().code != ErrorCode::kCorrupt) {
    return resumed;
  }
  hole_ = resumed.error().detail;
  options_.warn(fmt::format("{}. The history has a hole until the next base", hole_));
  table_.reset();
  partitions_.clear();
  read_cluster(listing);
  return {};
}

Result<void> Follower::resume_log() {
  const auto path = log_path(options_.directory, header_.number);
  auto reader = LogReader::open(path);
  if (!reader) {
    return std::unexpected(std::move(reader.error()));
  }
  if (reader->header().number != header_.number) {
    return fail(ErrorCode::kCorrupt, "{} contains log {}", path.string(), reader->header().number);
  }
  header_ = reader->header();
  auto frame = reader->next();
  for (; frame && *frame; frame = reader->next()) {
    if (const auto* entries = std::get_if<LogEntries>(&**frame);
        entries != nullptr && reader->size() - entries->offset <= kResumeCheckedBytes) {
      if (auto checked = reader->check_entries(*entries); !checked) {
        return checked;
      }
    }
    apply(**frame);
  }
  if (!frame) {
    return std::unexpected(std::move(frame.error()));
  }
  if (reader->offset() < reader->size()) {
    options_.warn(
        fmt::format("{} ends with an unfinished write of {} bytes, which is fetched again",
                    path.string(), reader->size() - reader->offset()));
  }
  base_bytes_ = size_of_base();
  if (base_bytes_ == 0) {
    need_ = Need::kAtOnce;
  }
  return LogWriter::resume(*reader).transform(
      [this](LogWriter writer) { writer_ = std::move(writer); });
}

// Any undamaged header says whose history this is.
void Follower::read_cluster(const Listing& listing) {
  for (const auto number : listing.logs | std::views::reverse) {
    if (const auto log = LogReader::open(log_path(options_.directory, number))) {
      header_.cluster = log->header().cluster;
      return;
    }
  }
  for (const auto number : listing.bases | std::views::reverse) {
    if (const auto base = open_base(options_.directory, number).and_then(read_base_header)) {
      header_.cluster = base->cluster;
      return;
    }
  }
}

// 0 unless the current log has a base with an undamaged header.
std::uint64_t Follower::size_of_base() const {
  return open_base(options_.directory, header_.number)
      .and_then([](const File& base) {
        return read_base_header(base).and_then([&](const auto&) { return base.size(); });
      })
      .value_or(0);
}

void Follower::apply(const LogFrame& frame) {
  const auto change = [this](PartitionId id, const auto& update) {
    if (const auto found = partitions_.find(id); found != partitions_.end()) {
      update(found->second);
    }
  };
  const auto* entries = std::get_if<LogEntries>(&frame);
  if (const auto* at = entries != nullptr ? &entries->last : std::get_if<LogCursor>(&frame)) {
    change(at->partition,
           [&](Partition& one) { one.cursor = node::LogCursor{at->index, at->term, at->stamp}; });
  } else if (const auto* confirmation = std::get_if<LogConfirmation>(&frame)) {
    change(confirmation->partition, [&](Partition& one) { one.confirmed = confirmation->time; });
  } else if (const auto* hole = std::get_if<LogHole>(&frame)) {
    change(hole->partition, [](Partition& one) { one.cursor.reset(); });
    need_ = Need::kAtOnce;
    awaits_own_base_ = false;
  } else if (const auto* keyspaces = std::get_if<LogKeyspaces>(&frame)) {
    apply_table(keyspaces->table);
  }
}

void Follower::apply_table(const KeyspaceTable& table) {
  auto known = std::exchange(partitions_, {});
  for (const auto& keyspace : table.keyspaces) {
    for (std::uint32_t i = 0; i < keyspace.partitions && !keyspace.leaderless(); ++i) {
      const PartitionId id(keyspace.first_partition.value() + i);
      partitions_[id] = known[id];
    }
    const auto* before = table_ ? table_->find(keyspace.id) : &keyspace;
    if (before == nullptr || before->first_partition != keyspace.first_partition) {
      need_ = std::max(need_, is_newly_split(keyspace) ? Need::kAtOnce : Need::kRateLimited);
    }
  }
  table_ = table;
}

bool Follower::is_newly_split(const Keyspace& keyspace) const {
  const auto* const before = table_ ? table_->find(keyspace.id) : nullptr;
  return before != nullptr && keyspace.had(before->first_partition);
}

void Follower::record(const LogFrame& frame) {
  writer_->add(frame);
  apply(frame);
}

std::set<PartitionId> Follower::silent_since(Instant time) const {
  std::set<PartitionId> silent;
  for (const auto& [id, partition] : partitions_) {
    if (partition.answered_at <= time) {
      silent.insert(id);
    }
  }
  return silent;
}

Round Follower::begin_round(const std::set<PartitionId>& partitions) const {
  Round round;
  for (const auto id : partitions) {
    if (const auto found = partitions_.find(id); found != partitions_.end() && !is_disk_failing_) {
      round.request.after[id] = found->second.cursor;
    }
  }
  return round;
}

Result<std::set<PartitionId>> Follower::add(const Round& round, Instant asked_at) {
  const auto& reply = round.reply;
  if (header_.cluster && reply.cluster != header_.cluster) {
    return fail(ErrorCode::kIdentity,
                "{} has the history of cluster {:016x}, but this node belongs to cluster {:016x}. "
                "Each cluster, also a restored one, needs its own directory",
                options_.directory.string(), header_.cluster.value(), reply.cluster.value());
  }
  cluster_time_ = reply.time;
  history_time_ = reply.history_time;
  std::set<PartitionId> behind;
  if (!writer_ || reply.bootstrap_id != header_.formation) {
    return begin_after_hole(reply).transform([&] { return behind; });
  }
  // It comes first, because replay dates a change after the confirmations that precede it.
  if (table_ != reply.keyspaces) {
    for (const auto& keyspace : reply.keyspaces.keyspaces) {
      if (is_newly_split(keyspace)) {
        options_.warn(fmt::format("keyspace '{}' was split, and has a hole until the next base",
                                  keyspace.name));
        // That base waits for their cursors.
        behind.insert(partitions_of(keyspace).begin(), partitions_of(keyspace).end());
      }
    }
    record(LogKeyspaces{reply.time, reply.keyspaces});
  }
  for (const auto& [id, piece] : reply.pieces) {
    if (piece.status != node::LogPiece::Status::kUnavailable && partitions_.contains(id)) {
      partitions_.at(id).answered_at = asked_at;
      add_piece(id, round);
      if (piece.status == node::LogPiece::Status::kOk && !piece.confirmation) {
        behind.insert(id);
      }
    }
  }
  return behind;
}

void Follower::add_piece(PartitionId id, const Round& round) {
  using Status = node::LogPiece::Status;
  const auto& piece = round.reply.pieces.at(id);
  const auto cursor = partitions_.at(id).cursor;
  if (piece.status != Status::kOk) {
    if (cursor) {
      const LogHole hole{id, piece.status == Status::kTruncated
                                 ? "the nodes had deleted the next entry"
                                 : "the nodes' log differed from the history"};
      options_.warn(
          fmt::format("partition {} has a hole until the next base: {}", id.value(), hole.reason));
      record(hole);
    }
    return;
  }
  if (!cursor) {
    record(LogCursor{id, piece.last.index, piece.last.term, piece.last.stamp});
  }
  if (const auto frames = round.entries.find(id); frames != round.entries.end()) {
    for (const auto& packed : frames->second) {
      writer_->add(packed);
      apply(packed.description);
    }
  }
  if (const auto& done = piece.confirmation) {
    record(LogConfirmation{id, done->index, done->digest, done->keys, done->time});
  }
}

Result<void> Follower::sync() {
  if (!writer_) {
    return {};
  }
  auto synced = writer_->sync();
  is_disk_failing_ = !synced;
  is_in_hole_ = is_in_hole_ || need_ == Need::kAtOnce;
  if (synced && cluster_time_ && !(is_in_hole_ && confirmed_)) {
    confirmed_ = partitions_.empty() ? cluster_time_ : WallMs(INT64_MAX);
    for (const auto& partition : partitions_ | std::views::values) {
      confirmed_ = std::min(confirmed_, partition.confirmed);  // nothing is the least
    }
    if (is_in_hole_ && history_time_) {
      confirmed_ = std::min(confirmed_, history_time_);
    }
  }
  return synced;
}

Result<void> Follower::begin_log(LogHeader header, const std::vector<LogFrame>& frames) {
  return sync()
      .and_then([&] {
        header.number = header_.number + 1;
        header.previous_bytes = writer_ ? writer_->synced_bytes() : 0;
        return LogWriter::create(log_path(options_.directory, header.number), header, frames);
      })
      .transform([&](LogWriter writer) {
        writer_ = std::move(writer);
        header_ = std::move(header);
      });
}

// Also begins the first log.
Result<void> Follower::begin_after_hole(const node::LogReply& reply) {
  const bool is_new_bootstrap = writer_.has_value();
  const auto hole = is_new_bootstrap ? "the cluster was recovered or bootstrapped again" : hole_;
  const LogHeader header{
      .cluster = reply.cluster, .formation = reply.bootstrap_id, .time = reply.time, .hole = hole};
  return begin_log(header, {LogKeyspaces{reply.time, reply.keyspaces}}).transform([&] {
    if (is_new_bootstrap) {
      options_.warn(fmt::format("{}. The history has a hole until the next base", hole));
    }
    partitions_.clear();
    confirmed_.reset();
    apply_table(reply.keyspaces);
    need_ = Need::kAtOnce;
    awaits_own_base_ = true;
  });
}

bool Follower::is_base_due(Instant now) const {
  if (need_ != Need::kNone) {
    return need_ == Need::kAtOnce || now >= next_extra_base_;
  }
  return std::chrono::abs(std::chrono::milliseconds(cluster_time_ - header_.time)) >=
             kBaseInterval ||
         writer_->synced_bytes() >
             std::max(options_.min_log_bytes, kLogBytesPerBaseByte * base_bytes_);
}

Result<std::optional<BaseJob>> Follower::begin_base(Instant now) {
  const auto is_followed = [now](const Partition& partition) {
    return partition.cursor && partition.answered_at >= now - kMaxSilence;
  };
  if (is_base_running_ || !writer_ || !table_ || !cluster_time_ || !is_base_due(now) ||
      !std::ranges::all_of(partitions_ | std::views::values, is_followed)) {
    return std::nullopt;
  }
  std::vector<LogFrame> frames{LogKeyspaces{cluster_time_, *table_}};
  for (const auto& [id, partition] : partitions_) {
    if (const auto& at = partition.cursor) {
      frames.emplace_back(LogCursor{id, at->index, at->term, at->stamp});
    }
  }
  auto header = header_;
  header.time = cluster_time_;
  header.hole.clear();
  return (awaits_own_base_ ? sync() : begin_log(header, frames)).transform([&] {
    if (std::exchange(need_, Need::kNone) == Need::kRateLimited) {
      next_extra_base_ = now + kExtraBaseInterval;
    }
    awaits_own_base_ = false;
    is_base_running_ = true;
    return std::optional(BaseJob{header_.number, header_.cluster, table_->members.recovery});
  });
}

void Follower::end_base(bool succeeded, Instant now) {
  is_base_running_ = false;
  if (succeeded) {
    is_in_hole_ = need_ == Need::kAtOnce;
    base_bytes_ = size_of_base();
  } else {
    need_ = std::max(need_, Need::kRateLimited);
    next_extra_base_ = std::max(next_extra_base_, now + kBaseRetryDelay);
  }
}

}  // namespace kvorum::history
