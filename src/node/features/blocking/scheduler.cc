#include "node/features/blocking/scheduler.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/mutant.h"
#include "node/features/blocking/commands.h"

namespace kvorum::node {

void WaitScheduler::add(PartitionId partition, WaiterId id, const Demand& demand, Instant arrived) {
  link_of(partition).add(id, demand, arrived, runtime_.now().mono);
  has_updates_ = true;
}

void WaitScheduler::remove(PartitionId partition, WaiterId id) {
  if (const auto link = links_.find(partition); link != links_.end()) {
    link->second.remove(id);
    has_updates_ = true;
  }
}

std::size_t WaitScheduler::reserved(PartitionId partition, const WaitSource& source) const {
  const auto link = links_.find(partition);
  return link == links_.end() ? 0 : link->second.reserved(source);
}

// This node must reach a voter that could lead.
bool WaitScheduler::awaits_link_repair(const Partition& partition, Duration overdue) const {
  const auto& voters = partition.raft().config().voters;
  const auto could_lead = [&](NodeId candidate) {
    const auto is_linked = [&](NodeId node) { return health_.are_linked(candidate, node); };
    return is_linked(runtime_.self()) &&
           2 * std::ranges::count_if(voters, is_linked) > std::ssize(voters);
  };
  return overdue < kLinkRepairTime && std::ranges::any_of(voters, could_lead) &&
         !KVORUM_MUTANT(kNoWaitForLinkRepair);
}

bool WaitScheduler::on_message(const Query& query, WaitMessage message) {
  if (query.partitions.size() != 1) {
    return false;
  }
  receive(query.from, query.partitions.front(), std::move(message));
  return true;
}

WaitScheduler::Events WaitScheduler::drain() {
  has_updates_ = false;
  for (auto link = links_.begin(); link != links_.end();) {
    link = drain_link(link->first, link->second) ? std::next(link) : links_.erase(link);
  }
  for (auto queue = queues_.begin(); queue != queues_.end();) {
    queue = drain_queue(queue->first, queue->second) ? std::next(queue) : queues_.erase(queue);
  }
  auto earliest = Instant::max();
  for (const auto& [id, link] : links_) {
    earliest = std::min(earliest, link.heartbeat_at());
  }
  heartbeat_.set(earliest);
  return std::exchange(events_, {});
}

void WaitScheduler::on_key_changed(PartitionId partition, ByteView key) {
  if (const auto queue = queues_.find(partition); queue != queues_.end()) {
    queue->second.on_key_changed(key);
  }
}

void WaitScheduler::on_flush(PartitionId partition) {
  if (const auto queue = queues_.find(partition); queue != queues_.end()) {
    queue->second.on_all_changed();
  }
}

LeaderLink& WaitScheduler::link_of(PartitionId partition) {
  const auto link = links_.find(partition);
  return link != links_.end()
             ? link->second
             : links_.try_emplace(partition, runtime_.random().next()).first->second;
}

void WaitScheduler::send(NodeId to, PartitionId partition, WaitMessage message) {
  if (to == runtime_.self()) {
    return receive(to, partition, std::move(message));
  }
  const auto encode = [](const auto& content) { return encode_message(content); };
  queries_.tell({runtime_.self(), to, 0, KeyspaceId(), {partition}, std::visit(encode, message)});
}

void WaitScheduler::receive(NodeId from, PartitionId partition, WaitMessage message) {
  const auto now = runtime_.now().mono;
  if (auto* update = std::get_if<WaitUpdate>(&message)) {
    return queues_[partition].on_update(from, std::move(*update), now);
  }
  const auto& notice = std::get<WaitNotice>(message);
  if (link_of(partition).on_notice(notice, now)) {
    events_.grants.insert(events_.grants.end(), notice.grants.begin(), notice.grants.end());
    has_updates_ = has_updates_ || notice.restart;
  }
}

bool WaitScheduler::drain_link(PartitionId id, LeaderLink& link) {
  auto* partition = partitions_.find(id);
  if (partition == nullptr) {
    return false;
  }
  const auto now = runtime_.now().mono;
  const auto overdue =
      now - link.heard() - std::max(runtime_.options().request_timeout, kWaitLease);
  if ((overdue >= 0s && link.has_waiters() && !awaits_link_repair(*partition, overdue)) ||
      partition->integrity().quarantined()) {
    for (const auto waiter : link.waiters()) {
      events_.stranded.push_back(waiter);
      link.remove(waiter);
    }
  }
  const auto leader = partition->raft().leader();
  for (auto& update : link.take_updates(leader, partition->raft().term(), now)) {
    send(leader, id, std::move(update));
  }
  return !link.is_idle();
}

bool WaitScheduler::drain_queue(PartitionId id, WaitQueue& queue) {
  auto* partition = partitions_.find(id);
  if (partition == nullptr || partition->raft().role() != raft::Role::kLeader) {
    return false;
  }
  const auto now = runtime_.now().mono;
  queue.expire([this](NodeId node) { return membership_.reaches(node); }, now);
  if (queue.has_waiters() && !partition->is_locked()) {
    queue.grant([partition](const WaitSource& source,
                            std::size_t limit) { return supply_of(*partition, source, limit); },
                membership_.nodes(), now);
  }
  for (auto& [node, notice] : queue.take_notices()) {
    send(node, id, std::move(notice));
  }
  return !queue.empty();
}

}  // namespace kvorum::node
