// Whether an OrderedRead may outlast its timeout, and which error it gets if not.
#include <algorithm>
#include <optional>

#include "kv/commands/scripts.h"
#include "node/replication/ordered/reads/read.h"

namespace kvorum::node {

bool OrderedRead::extend_timeout(Session& session) const {
  const auto progress =
      everywhere() ? deps_.partitions.recent_progress(scope_.ids()) : target_.progress().recent();
  session.stalled = progress.value_or(session.stalled);
  return progress.has_value();
}

Partition* OrderedRead::locked() const {
  const auto all = scope_.all();
  const auto found = std::ranges::find_if(all, &Partition::is_locked);
  return found != all.end() ? *found : target_.is_locked() ? &target_ : nullptr;
}

std::optional<Instant> OrderedRead::progress_ahead() const {
  if (!is_new_enough()) {
    return std::nullopt;
  }
  if (range_ != nullptr && locked() == nullptr) {
    const auto indexed = deps_.keyspace_reader.ranges().progressed_at();
    if (deps_.runtime.now().mono - indexed < deps_.runtime.options().request_timeout) {
      return indexed;
    }
  }
  const bool has_task = task_ != nullptr && task_->state == ReadTask::State::kWaiting;
  auto* const awaited = has_task ? &target_ : locked();
  if (awaited == nullptr) {
    return std::nullopt;
  }
  return awaited->worker().progress_ahead(
      has_task && task_->waits_for_memory(),
      deps_.sessions.memory().is_half_full() &&
          reply_bytes(command()) > deps_.memory.work().small_bytes());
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
  if (const auto progress = progress_ahead()) {
    session.stalled = *progress;
    return std::nullopt;
  }
  if (task_ != nullptr && task_->waits_for_memory()) {
    return Error{ErrorCode::kTimeout, "the read waited for memory that other commands were using"};
  }
  if (const auto* const busy = locked(); busy != nullptr && busy->raft().leader()) {
    return Error{ErrorCode::kTimeout, "the database is busy with a long command"};
  }
  if (is_new_enough() && expiry_ == Expiry::kAwaited) {
    return Error{ErrorCode::kTimeout, "the deletion of an expired key was not committed in time"};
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
