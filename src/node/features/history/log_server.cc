#include "node/features/history/log_server.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// Of the request timeout, so that the follower's node can still ask two other replicas.
constexpr int kReadIndexTimeoutDivisor = 3;
// How long a query waits for other rounds after its first.
constexpr Duration kOtherRoundsDelay = 100ms;
// Of an encoded piece, with its id and length but without its entries: eleven varints and flags.
constexpr std::size_t kMaxPieceFramingBytes = 128;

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
  if (jobs_.size() + (current_ ? 1 : 0) >= kMaxQueries) {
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
      job.done.push_back(Read{id, after});
      continue;
    }
    Read read{id, after, partition->read_index().request(ConnId(), now.mono)};
    read.confirmation.time =
        partition->machine().clock_offset().to_system(partition->log_now(now).wall);
    job.unconfirmed.push_back(std::move(read));
  }
  jobs_.push_back(std::move(job));
}

void LogServer::on_loaded(raft::Loaded loaded) {
  is_loading_ = false;
  loaded_ = std::move(loaded);
}

void LogServer::drain(Output& out) {
  if (!current_ && !jobs_.empty()) {
    begin_job();
  }
  if (!current_ || is_loading_) {
    return;
  }
  auto& job = *current_;
  for (; !job.to_load.empty(); job.to_load.pop_front()) {
    auto& read = job.to_load.front();
    const bool is_done = advance(job, read, out);
    loaded_.reset();
    if (!is_done) {
      return;
    }
    job.bytes += read.bytes;
    job.done.push_back(std::move(read));
  }
  const auto now = runtime_.now().mono;
  runtime_.pacer().on_chunk(Pacer::kLog, job.bytes, now);
  job.answer.reply = encode_answer(job);
  job.answer.is_page = true;
  send(std::move(job.answer));
  current_.reset();
  wake_.set(jobs_.empty() ? Instant::max() : now);
}

void LogServer::begin_job() {
  const auto& pacer = runtime_.pacer();
  const auto now = runtime_.now().mono;
  auto next = Instant::max();
  for (auto job = jobs_.begin(); job != jobs_.end(); ++job) {
    take_confirmed(*job);
    const auto begins_at =
        std::max(job->unconfirmed.empty() ? now : job->deadline, pacer.ready_at(Pacer::kLog));
    if (begins_at > now) {
      next = std::min(next, begins_at);
      continue;
    }
    if (!job->has_confirmed) {
      job->done.append_range(job->unconfirmed);  // as unavailable
    }
    job->max_bytes = pacer.chunk_bytes(Pacer::kLog, job->max_bytes);
    current_ = std::move(*job);
    jobs_.erase(job);
    return wake_.cancel();
  }
  wake_.set(next);
}

void LogServer::take_confirmed(Job& job) {
  for (auto& read : std::exchange(job.unconfirmed, {})) {
    auto* const partition = usable_replica(read.id);
    if (partition == nullptr) {
      job.done.push_back(std::move(read));
    } else if (partition->read_index().confirmed() < read.round &&
               !KVORUM_MUTANT(kLogWithoutReadIndex)) {
      job.unconfirmed.push_back(std::move(read));
    } else {
      job.has_confirmed = true;
      job.deadline = std::min(job.deadline, runtime_.now().mono + kOtherRoundsDelay);
      confirm(read, *partition) ? job.done.push_back(std::move(read))
                                : job.to_load.push_back(std::move(read));
    }
  }
}

bool LogServer::confirm(Read& read, const Partition& partition) {
  const auto state = partition.machine().summary();
  read.confirmation = {state.applied, read.confirmation.time, state.digest, state.size};
  const LogCursor end{state.applied, state.term, state.log_time};
  if (!read.after || *read.after == end) {
    read.piece = {LogPiece::Status::kOk, {}, end, read.confirmation};
    return true;
  }
  // The follower's entry was committed before the round began, so the round covers it.
  if (read.after->index > end.index ||
      (read.after->index == end.index && read.after->term != end.term)) {
    read.piece = failed_piece(LogPiece::Status::kDiverged);
    return true;
  }
  return false;
}

bool LogServer::advance(const Job& job, Read& read, Output& out) {
  const auto* const partition = usable_replica(read.id);
  if (partition == nullptr) {
    return true;
  }
  if (const auto after = read.after.value_or(LogCursor());
      !read.is_cursor_verified && after.index) {
    // Of an entry that is truncated, take_entries() compares the term.
    const auto own = load(*partition, {Pacer::kLog, after.index.prev(), after.index, 1}, out);
    if (!own) {
      return false;
    }
    if (!own->entries.empty() && !is_entry_of(after, own->entries.front())) {
      read.piece = failed_piece(LogPiece::Status::kDiverged);
      return true;
    }
  }
  read.is_cursor_verified = true;
  return take_entries(job, read, *partition, out);
}

bool LogServer::take_entries(const Job& job, Read& read, const Partition& partition, Output& out) {
  auto last = read.after.value_or(LogCursor());
  const auto end =
      KVORUM_MUTANT(kServeUnapplied) ? partition.raft().last_index() : read.confirmation.index;
  if (last.index < end && (job.bytes == 0 || job.bytes < job.max_bytes)) {
    const auto share = (job.max_bytes - job.bytes) / job.to_load.size();
    auto loaded = load(partition, {Pacer::kLog, last.index, end, share}, out);
    if (!loaded) {
      return false;
    }
    if (loaded->entries.empty() || loaded->prev_term != last.term) {
      read.piece = failed_piece(loaded->entries.empty() ? LogPiece::Status::kTruncated
                                                        : LogPiece::Status::kDiverged);
      return true;
    }
    read.entries = std::move(loaded->entries);
    for (const auto& entry : read.entries) {
      read.bytes += entry.byte_size();
      last = {entry.index, entry.term, entry.stamp};
    }
  }
  if (KVORUM_MUTANT(kLateLogDigest)) {
    read.confirmation.digest = partition.machine().digest();
  }
  read.piece = {LogPiece::Status::kOk,
                {},
                last,
                last.index == end ? std::optional(read.confirmation) : std::nullopt};
  return true;
}

// A LogAnswer, for which each entry is copied only once.
Bytes LogServer::encode_answer(const Job& job) {
  Bytes answer;
  answer.reserve(job.bytes + (job.done.size() + 1) * kMaxPieceFramingBytes);
  FieldEncoder field(answer);
  field(job.done.size());
  for (const auto& read : job.done) {
    Bytes head;
    Bytes tail;
    FieldEncoder{head}(read.piece.status, read.bytes);
    FieldEncoder{tail}(read.piece.last, read.piece.confirmation);
    field(read.id, head.size() + read.bytes + tail.size());
    answer += head;
    for (const auto& entry : read.entries) {
      encode(entry, answer);
    }
    answer += tail;
  }
  return answer;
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
    return queries_.reply(std::move(answer));
  }
  slow_.on_answer(answer);
  queries_.answered(std::move(answer));
}

}  // namespace kvorum::node
