// The part of Waiters that serves XREAD, which takes nothing from other clients.
#include <utility>

#include "node/features/blocking/waiters.h"

namespace kvorum::node {
namespace {

// A reader that has yet to read gets all that its stream has gained by now.
std::size_t expected_reply_bytes(const Waiter& waiter) {
  if (!waiter.may_read) {
    return waiter.recorded_reply().size();
  }
  const auto& replica = *waiter.replica;
  return replica.is_locked() ? kReplyPartBytes
                             : waiter.command->reply_bytes(replica.machine().table());
}

}  // namespace

void Waiters::drain_readers() {
  wake_readers();
  for (auto& [id, read] : deps_.readers.take_served()) {
    if (auto* waiter = find(id); waiter != nullptr && waiter->is_waiting()) {
      on_read(*waiter, std::move(read));
    }
  }
  for (const auto id : deps_.watchers.take_due()) {
    if (auto& waiter = waiters_.at(id); waiter.phase == Waiter::Phase::kBlocked) {
      enter(waiter, Waiter::Phase::kConfirming, request_deadline());  // its last round will do
      confirming_.emplace(waiter.partition, waiter.barrier, id);
    }
  }
}

bool Waiters::gets_time(const Waiter& waiter) {
  return !waiter.command->is_read() || deps_.slices.begin_inspection();
}

void Waiters::inspect_reader(Waiter& waiter) {
  auto* const watch = waiter.command->as_feed_watch();
  if (watch != nullptr) {
    deps_.watchers.remove(waiter.partition, waiter.id, *watch);
  }
  const auto readiness = waiter.command->inspect(*waiter.replica);
  deps_.slices.on_skipped(watch != nullptr ? watch->skipped() : 0);
  if (readiness == BlockingCommand::Readiness::kMustRun) {
    // The user's permissions may have changed while it waited, here or on another host.
    const bool has_waited =
        waiter.saw_empty || (waiter.origin != nullptr && waiter.origin->is_resumed());
    const auto allowed = has_waited ? authorize(waiter) : Result<void>();
    waiter.may_read = allowed.has_value();
    return allowed ? finish(waiter) : finish(waiter, allowed.error());
  }
  waiter.saw_empty = true;
  if (watch == nullptr) {
    deps_.readers.add(waiter.partition, waiter.id, *waiter.command);
  } else if (watch->is_caught_up()) {
    deps_.watchers.add(*waiter.replica, waiter.id, *watch);
  }
  enqueue(waiter);
  block(waiter);
}

void Waiters::on_read(Waiter& waiter, std::shared_ptr<ReadTask> read) {
  if (const auto allowed = authorize(waiter); !allowed) {
    return finish(waiter, allowed.error());
  }
  if (kv::is_recorded_error(read->result.reply)) {
    return confirm(waiter);  // a snapshot may have interrupted the read
  }
  waiter.read = std::move(read);
  finish(waiter);
}

void Waiters::remove_reader(const Waiter& waiter) {
  if (auto* const watch = waiter.command->as_feed_watch()) {
    deps_.watchers.remove(waiter.partition, waiter.id, *watch);
    watch->store_position();  // it may go on waiting at another replica
  } else {
    deps_.readers.remove(waiter.partition, waiter.id);
  }
}

bool Waiters::withdraw_watch(const Waiter& waiter) {
  const auto* const watch = waiter.command->as_feed_watch();
  if (watch == nullptr) {
    return false;
  }
  remove_reader(waiter);
  return watch->has_advanced();
}

void Waiters::finish_reader(Waiter& waiter) {
  const auto* const watch = waiter.command->as_feed_watch();
  // After these errors it would be repeated from its first position, which may be trimmed by now.
  if (watch != nullptr && watch->has_advanced() && waiter.error &&
      (waiter.error->code == ErrorCode::kNoLeader || waiter.error->code == ErrorCode::kMoved)) {
    waiter.error.reset();
  }
  if (watch != nullptr && !waiter.error && !waiter.may_read) {
    waiter.reply = watch->position_reply();
  }
  deps_.slices.add_reply(waiter.id);
  wake_readers();
}

void Waiters::wake_readers() {
  while (const auto id = deps_.slices.next_reply()) {
    if (const auto* waiter = find(*id); waiter != nullptr && waiter->conn) {
      deps_.slices.on_reply(expected_reply_bytes(*waiter));
      deps_.runtime.wake(waiter->conn);
    }
  }
}

}  // namespace kvorum::node
