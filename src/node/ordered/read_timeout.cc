// Whether an OrderedRead may outlast its timeout, and which error it gets if not.
#include <algorithm>
#include <optional>

#include "node/ordered/read.h"

namespace kvorum::node {

bool OrderedRead::extend_timeout(Session& session) const {
  const auto progress =
      everywhere() ? deps_.partitions.recent_progress(scope_.ids()) : target_.progress().recent();
  session.stalled = progress.value_or(session.stalled);
  return progress.has_value();
}

bool OrderedRead::awaits_turn(const Session& session) const {
  constexpr int kMaxTimeouts = 6;
  const auto now = deps_.runtime.now().mono;
  const auto timeout = deps_.runtime.options().request_timeout;
  return task_ != nullptr && task_->is_large && task_->state == ReadTask::State::kWaiting &&
         now - deps_.memory.work().progressed_at() < timeout &&
         now - session.queue.front().arrived < kMaxTimeouts * timeout;
}

std::optional<Error> OrderedRead::cancel(Session& session) {
  if (is_streaming()) {
    return std::nullopt;
  }
  if (const auto* const damaged = quarantined()) {
    return Quarantine::refusal(*damaged);
  }
  if (extend_timeout(session)) {
    return std::nullopt;
  }
  if (const auto progress = target_.worker().progressed_at();
      task_ != nullptr && task_->state == ReadTask::State::kRunning &&
      deps_.runtime.now().mono - progress < deps_.runtime.options().request_timeout) {
    session.stalled = progress;
    return std::nullopt;
  }
  if (awaits_turn(session)) {
    session.stalled = deps_.memory.work().progressed_at();
    return std::nullopt;
  }
  if (task_ != nullptr && task_->memory != nullptr && task_->memory->waits()) {
    return Error{ErrorCode::kTimeout, "the read waited for memory that other commands were using"};
  }
  if (target_.is_locked() && target_.raft().leader()) {
    return Error{ErrorCode::kTimeout, "the database is busy with a long command"};
  }
  if (is_new_enough() && deps_.sessions.memory().is_half_full()) {
    const auto bytes = reply_bytes(command());
    if (bytes > 0 && !session.account->has_room(bytes)) {
      return deps_.sessions.memory().refuse();
    }
  }
  if (is_new_enough() && walk_ != nullptr) {
    return too_many_rows();
  }
  if (is_new_enough() && target_.machine().scripts().is_current()) {
    return Error{ErrorCode::kTimeout, "reading the value from disk timed out"};
  }
  const bool waits_for_session = barrier_ == 0 && at_least_;
  if (waits_for_session) {
    return Error{ErrorCode::kStale, {}};
  }
  return target_.is_catching_up() && target_.raft().leader()
             ? Error{ErrorCode::kLoading, "this node is catching up; use another node"}
             : deps_.groups.no_leader(first_without_leader());
}

PartitionId OrderedRead::first_without_leader() const {
  const auto all = scope_.all();
  const auto found =
      std::ranges::find_if(all, [](const Partition* one) { return !one->raft().leader(); });
  return found != all.end() ? (*found)->id() : target_.id();
}

}  // namespace kvorum::node
