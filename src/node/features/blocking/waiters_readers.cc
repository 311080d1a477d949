// The part of Waiters that serves XREAD, which takes nothing from other clients.
#include <utility>

#include "node/features/blocking/waiters.h"

namespace kvorum::node {

void Waiters::drain_readers() {
  for (auto& [id, read] : deps_.readers.take_served()) {
    if (auto* waiter = find(id); waiter != nullptr && waiter->is_waiting()) {
      on_read(*waiter, std::move(read));
    }
  }
}

void Waiters::inspect_reader(Waiter& waiter) {
  if (waiter.command->inspect(*waiter.replica) == BlockingCommand::Readiness::kMustRun) {
    // The user's permissions may have changed while it waited on another host.
    const auto allowed = waiter.origin != nullptr && waiter.origin->is_resumed() ? authorize(waiter)
                                                                                 : Result<void>();
    waiter.may_read = allowed.has_value();
    return allowed ? finish(waiter) : finish(waiter, allowed.error());
  }
  waiter.saw_empty = true;
  deps_.readers.add(waiter.partition, waiter.id, *waiter.command);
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

}  // namespace kvorum::node
