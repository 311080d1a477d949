// The part of Waiters that keeps pops out of the log while a split holds their keyspace.
#include <utility>

#include "node/features/blocking/waiters.h"

namespace kvorum::node {

// Its timeout waits too, because its keys may have elements.
bool Waiters::hold(Waiter& waiter) {
  if (waiter.is_pipelined || !is_held_(waiter.partition)) {
    return false;
  }
  waiter.is_held = true;
  waiter.source.reset();
  block(waiter);
  return true;
}

void Waiters::resume_held() {
  for (auto& [id, waiter] : waiters_) {
    if (std::exchange(waiter.is_held, false) && waiter.is_waiting() && !stopping_) {
      enqueue(waiter);
      confirm(waiter);
    } else if (waiter.deferred_bytes > 0) {
      deps_.runtime.wake(waiter.conn);
    }
  }
}

bool Waiters::is_put_back(ConnId owner) const {
  if (!is_detached(owner)) {
    return owner == kPutBackOwner;
  }
  const auto found = waiters_.find(owner.value() & ~kDetachedWrite);
  return found != waiters_.end() && found->second.phase == Waiter::Phase::kPuttingBack;
}

std::vector<std::pair<PartitionId, Bytes>> Waiters::take_earlier_put_backs(
    const std::function<bool(PartitionId)>& matches) {
  std::vector<std::pair<PartitionId, Bytes>> taken;
  for (auto& [id, waiter] : waiters_) {
    if (matches(waiter.partition)) {
      for (auto& command : std::exchange(waiter.earlier_put_backs, {})) {
        taken.emplace_back(waiter.partition, std::move(command));
      }
    }
  }
  return taken;
}

}  // namespace kvorum::node
