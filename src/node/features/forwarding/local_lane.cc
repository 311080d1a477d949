#include "node/features/forwarding/local_lane.h"

#include "base/mutant.h"
#include "node/replication/ordered/reads/read_task.h"

namespace kvorum::node {

LocalLane::LocalLane(const Deps& deps, Session& connection, PartitionId partition)
    : Lane(connection, partition, sizeof(LocalLane)),
      deps_(deps),
      session_(deps.sessions.open_lane(connection, *this)),
      recording_(*connection.account, MemoryKind::kOutput) {}

void LocalLane::submit(LaneCall& call, Pending&& routed, const Command& command) {
  if (enqueue(call)) {
    session_.see(connection_.seen_partition, connection_.seen_index);
    session_.raise_bound(partition_, connection_.lower_bound(partition_));
  }
  deps_.pipeline.enqueue(session_, std::move(routed), command);
}

// The lane's first request writes the error, or extends the timeout.
void LocalLane::cancel(LaneCall& call) {
  await(call);
  if (!call.is_done) {
    session_.stalled = connection_.stalled;
    deps_.pipeline.cancel_first(session_);
    connection_.stalled = call.is_done ? connection_.stalled : session_.stalled;
  }
}

void LocalLane::resume() {
  if (std::exchange(is_denied_, false)) {
    deps_.pipeline.advance(session_);
  }
}

ReplyWriter& LocalLane::reply() {
  auto& call = first();
  call.is_direct = call.is_direct || (call.is_oldest && recorded_.empty() && has_long_reply());
  return call.is_direct || KVORUM_MUTANT(kSwappedReplies) ? deps_.sessions.reply(connection_)
                                                          : recorder_;
}

bool LocalLane::has_room() {
  recording_.set(recorded_.size());
  const bool is_short_of_room =
      is_full(connection_) || (connection_.account->is_under_pressure() && replies().bytes() > 0);
  if (first().is_oldest) {
    return note_denial(!(is_short_of_room && KVORUM_MUTANT(kLaneDeadlock)) &&
                       deps_.sessions.has_room(connection_));
  }
  return note_denial(!is_short_of_room && !has_long_reply());
}

bool LocalLane::has_memory(std::size_t reply_bytes) {
  return note_denial(first().is_oldest ? deps_.sessions.has_memory(connection_, reply_bytes)
                                       : connection_.account->has_room(reply_bytes));
}

void LocalLane::on_finished(const Request& request) {
  if (first().is_oldest) {
    deps_.runtime.wake(connection_.id);
  } else if (first().writes) {
    enforce_limit();
  }
  recording_.set(0);
  // The result has no room for the size of a job.
  deps_.sessions.note_taken(connection_, std::exchange(session_.jobs.taken, {}));
  complete(take_result(session_, partition_, request), std::exchange(recorded_, {}));
}

void LocalLane::on_returned(Bytes command) {
  first().command = std::move(command);
  return_first();
}

bool LocalLane::has_long_reply() const {
  return !session_.queue.empty() && session_.queue.front().request->held_bytes() > kReplyPartBytes;
}

bool LocalLane::note_denial(bool is_granted) {
  is_denied_ = is_denied_ || !is_granted;
  return is_granted;
}

// An applied write cannot wait for room.
void LocalLane::enforce_limit() {
  constexpr std::size_t kMaxRecordedBytes = std::size_t{32} << 20;
  if (replies().bytes() <= kMaxRecordedBytes || !connection_.account->is_under_pressure()) {
    return;
  }
  if (!std::exchange(connection_.ends, true)) {
    deps_.runtime.log(LogLevel::kWarn,
                      fmt::format("client {} is disconnected: {} bytes of its replies wait for "
                                  "another partition, and maxmemory-clients is reached",
                                  connection_.address, replies().bytes()));
    deps_.sessions.memory().count_eviction();
  }
  deps_.sessions.cut(connection_);
  recorded_ = record_error({ErrorCode::kUnknown, {}});
}

}  // namespace kvorum::node
