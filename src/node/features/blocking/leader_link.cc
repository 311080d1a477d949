#include "node/features/blocking/leader_link.h"

#include <utility>

#include "base/mutant.h"

namespace kvorum::node {

void LeaderLink::add(WaiterId id, const Demand& demand, Instant arrived, Instant now) {
  if (waiters_.empty()) {
    restart();  // without heartbeats, the leader may have forgotten this node
    heard_ = now;
    heartbeat_at_ = now + kWaitHeartbeat;
  }
  waiters_[id] = {demand, arrived};
  added_.insert(id);
}

void LeaderLink::remove(WaiterId id) {
  if (waiters_.erase(id) > 0) {
    added_.erase(id);
    removed_.push_back(id);
  }
}

bool LeaderLink::on_notice(const WaitNotice& notice, Instant now) {
  for (const auto& [source, count] : notice.reserved) {
    if (reserved_.size() < kMaxReservedSources) {
      reserved_[source] = {count, now};
    }
  }
  if (notice.epoch != epoch_) {
    return false;
  }
  heard_ = now;
  if (notice.restart) {
    restart();
  }
  return true;
}

std::vector<WaitUpdate> LeaderLink::take_updates(NodeId leader, Term term, Instant now) {
  const bool heartbeat_due = now >= heartbeat_at_;
  if (heartbeat_due) {
    heartbeat_at_ = now + kWaitHeartbeat;
    std::erase_if(reserved_,
                  [&](const auto& one) { return now - one.second.at >= kWaitHeartbeat; });
  }
  if (leader != leader_ || term != term_) {
    if (leader_ && KVORUM_MUTANT(kForgetWaiter) && !waiters_.empty()) {
      waiters_.erase(waiters_.begin());
    }
    leader_ = leader;
    term_ = term;
    restart();
  }
  std::vector<WaitUpdate> updates;
  if (!leader) {
    removed_.clear();
    return updates;
  }
  if (!removed_.empty() || !added_.empty()) {
    updates.push_back({epoch_, sequence_++, std::exchange(removed_, {})});
  }
  std::size_t bytes = 0;
  for (const auto id : std::exchange(added_, {})) {
    if (bytes >= kWaitMessageBytes) {
      updates.push_back({epoch_, sequence_++});
      bytes = 0;
    }
    const auto& [demand, arrived] = waiters_.at(id);
    updates.back().added.push_back({id, now - arrived, demand});
    for (const auto& source : demand.sources) {
      bytes += source.bytes();
    }
  }
  if (heartbeat_due && !waiters_.empty()) {
    updates.push_back({epoch_, sequence_++});
  }
  return updates;
}

std::size_t LeaderLink::reserved(const WaitSource& source) const {
  const auto found = reserved_.find(source);
  return found == reserved_.end() ? 0 : found->second.count;
}

std::vector<WaiterId> LeaderLink::waiters() const {
  std::vector<WaiterId> ids;
  ids.reserve(waiters_.size());
  for (const auto& [id, waiter] : waiters_) {
    ids.push_back(id);
  }
  return ids;
}

void LeaderLink::restart() {
  ++epoch_;
  sequence_ = 0;
  removed_.clear();
  const auto ids = waiters();
  added_ = {ids.begin(), ids.end()};
}

}  // namespace kvorum::node
