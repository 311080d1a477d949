#include "node/features/history/log_server.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// Of the request timeout, so that the follower's node can still ask two other replicas.
constexpr int kReadIndexTimeoutDivisor = 3;

LogPiece failed_piece(LogPiece::Status status) { return {status, {}, {}, {}}; }

// A cursor that was made from a replica's state has its log time, which the later parts of a series
// do not advance.
bool is_entry_of(const LogCursor& cursor, const Entry& entry) {
  return entry.term == cursor.term &&
         (entry.stamp == cursor.stamp ||
          (entry.type == EntryType::kPart && entry.stamp > cursor.stamp));
}

}  // namespace

Partition* LogServer::usable_replica(PartitionId id) const {
  auto* const partition = id == kMetaPartition ? nullptr : partitions_.find(id);
  return partition != nullptr && partition->serves() && partition->follows_log() &&
                 !partition->is_catching_up()
             ? partition
             : nullptr;
}

void LogServer::on_message(const Query& query, const LogQuery& message) {
  Answer answer{query.to, query.from, query.id, std::nullopt, {}};
  if (jobs_.size() >= kMaxQueries) {
    answer.refused = ErrorCode::kBusy;
    return send(std::move(answer));
  }
  const auto now = runtime_.now();
  Job job{std::move(answer),
          now.mono + runtime_.options().request_timeout / kReadIndexTimeoutDivisor,
          std::min<std::size_t>(message.max_bytes, kMaxLogReplyBytes)};
  for (const auto& [id, after] : message.request.after) {
    auto* const partition = usable_replica(id);
    if (partition == nullptr || !partition->raft().leader() || !partition->clock().runs()) {
      continue;
    }
    Read read{id, after, partition->read_index().request(ConnId(), now.mono)};
    read.confirmation.time =
        partition->machine().clock_offset().to_system(partition->log_now(now).wall);
    job.reads.push_back(read);
  }
  jobs_.push_back(std::move(job));
}

void LogServer::on_loaded(raft::Loaded loaded) {
  is_loading_ = false;
  loaded_ = std::move(loaded);
}

void LogServer::drain(Output& out) {
  if (jobs_.empty() || is_loading_) {
    return;
  }
  auto& job = jobs_.front();
  auto& pacer = runtime_.pacer();
  const auto now = runtime_.now().mono;
  if (!job.has_begun) {
    if (const auto ready_at = pacer.ready_at(Pacer::kLog); now < ready_at) {
      return wake_.set(ready_at);
    }
    job.has_begun = true;
    job.max_bytes = pacer.chunk_bytes(Pacer::kLog, job.max_bytes);
  }
  for (; !job.reads.empty(); job.reads.pop_front()) {
    auto& read = job.reads.front();
    auto piece = advance(job, read, out);
    loaded_.reset();
    if (!piece) {
      return wake_.set(is_loading_ ? Instant::max() : job.deadline);
    }
    job.bytes += piece->entries.size();
    job.result.pieces.emplace(read.id, std::move(*piece));
  }
  pacer.on_chunk(Pacer::kLog, job.bytes, now);
  job.answer.reply = encode_message(job.result);
  job.answer.is_page = true;
  send(std::move(job.answer));
  jobs_.pop_front();
  wake_.set(jobs_.empty() ? Instant::max() : now);
}

std::optional<LogPiece> LogServer::advance(Job& job, Read& read, Output& out) {
  using enum Read::Step;
  auto* const partition = usable_replica(read.id);
  if (partition == nullptr) {
    return failed_piece(LogPiece::Status::kUnavailable);
  }
  if (read.step == kConfirm) {
    if (auto piece = confirm(job, read, *partition); piece || read.step == kConfirm) {
      return piece;
    }
  }
  if (const auto after = read.after.value_or(LogCursor());
      read.step == kVerifyCursor && after.index) {
    // Of an entry that is truncated, copy() compares the term.
    const auto own = load(*partition, {Pacer::kLog, after.index.prev(), after.index, 1}, out);
    if (!own) {
      return std::nullopt;
    }
    if (!own->entries.empty() && !is_entry_of(after, own->entries.front())) {
      return failed_piece(LogPiece::Status::kDiverged);
    }
  }
  read.step = kCopy;
  return copy(job, read, *partition, out);
}

// Returns a piece if the log need not be read, and otherwise moves on to the next step.
std::optional<LogPiece> LogServer::confirm(const Job& job, Read& read, Partition& partition) {
  if (partition.read_index().confirmed() < read.round && !KVORUM_MUTANT(kLogWithoutReadIndex)) {
    return runtime_.now().mono < job.deadline
               ? std::nullopt
               : std::optional(failed_piece(LogPiece::Status::kUnavailable));
  }
  const auto state = partition.machine().summary();
  read.confirmation = {state.applied, read.confirmation.time, state.digest, state.size};
  const LogCursor end{state.applied, state.term, state.log_time};
  if (!read.after || *read.after == end) {
    return LogPiece{LogPiece::Status::kOk, {}, end, read.confirmation};
  }
  // The follower's entry was committed before the round began, so the round covers it.
  if (read.after->index > end.index ||
      (read.after->index == end.index && read.after->term != end.term)) {
    return failed_piece(LogPiece::Status::kDiverged);
  }
  read.step = Read::Step::kVerifyCursor;
  return std::nullopt;
}

std::optional<LogPiece> LogServer::copy(const Job& job, const Read& read,
                                        const Partition& partition, Output& out) {
  LogPiece piece{LogPiece::Status::kOk, {}, read.after.value_or(LogCursor()), std::nullopt};
  const auto end =
      KVORUM_MUTANT(kServeUnapplied) ? partition.raft().last_index() : read.confirmation.index;
  if (piece.last.index < end && (job.bytes == 0 || job.bytes < job.max_bytes)) {
    const auto share = (job.max_bytes - job.bytes) / job.reads.size();
    const auto loaded = load(partition, {Pacer::kLog, piece.last.index, end, share}, out);
    if (!loaded) {
      return std::nullopt;
    }
    if (loaded->entries.empty()) {
      return failed_piece(LogPiece::Status::kTruncated);
    }
    if (loaded->prev_term != piece.last.term) {
      return failed_piece(LogPiece::Status::kDiverged);
    }
    std::size_t bytes = 0;
    for (const auto& entry : loaded->entries) {
      bytes += entry.byte_size();
    }
    piece.entries.reserve(bytes);
    for (const auto& entry : loaded->entries) {
      encode(entry, piece.entries);
    }
    const auto& last = loaded->entries.back();
    piece.last = {last.index, last.term, last.stamp};
  }
  if (piece.last.index == end) {
    piece.confirmation = read.confirmation;
    if (KVORUM_MUTANT(kLateLogDigest)) {
      piece.confirmation->digest = partition.machine().digest();
    }
  }
  return piece;
}

std::optional<raft::Loaded> LogServer::load(const Partition& partition, raft::LoadRequest request,
                                            Output& out) {
  if (loaded_) {
    return std::exchange(loaded_, std::nullopt);
  }
  const auto& raft = partition.raft();
  if (auto cached = raft.read_cached(request)) {
    return cached;
  }
  if (request.prev_index.next() < raft.first_index()) {
    return raft::Loaded{request.to, request.prev_index, Term(), {}};
  }
  // Beyond that, the disk may still have entries that a later leader has replaced.
  request.last_index = std::min(request.last_index, raft.persisted());
  out.fetches.emplace_back(LoadJob{partition.id(), request});
  is_loading_ = true;
  return std::nullopt;
}

void LogServer::send(Answer answer) {
  if (answer.to != runtime_.self()) {
    queries_.reply(std::move(answer));
  } else if (const auto conn = queries_.answered(std::move(answer))) {
    runtime_.wake(*conn);
  }
}

}  // namespace kvorum::node
