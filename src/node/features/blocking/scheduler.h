// Tells this node's waiters when it is their turn. For each partition it connects a LeaderLink to
// the leader's WaitQueue, and keeps that queue while this node leads.
#pragma once

#include <map>
#include <vector>

#include "model/cluster/query.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/peer_health.h"
#include "node/base/cluster/queries.h"
#include "node/base/runtime.h"
#include "node/features/blocking/leader_link.h"
#include "node/features/blocking/messages.h"
#include "node/features/blocking/wait_queue.h"
#include "node/replication/ordered/key_events.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class WaitScheduler final : public KeyObserver {
 public:
  struct Events {
    std::vector<WaitNotice::Grant> grants;
    std::vector<WaiterId> stranded;  // no leader answers, or the replica is quarantined
  };

  // A leader takes up to 6 s to notice that it has lost a learner, and to transfer the leadership
  // (docs/internals/leaders.md). That may never succeed, so the wait for it has a limit.
  static constexpr Duration kLinkRepairTime = 10s;

  WaitScheduler(Runtime& runtime, const Membership& membership, const PeerHealth& health,
                Queries& queries, Partitions& partitions)
      : runtime_(runtime),
        membership_(membership),
        health_(health),
        queries_(queries),
        partitions_(partitions) {}

  void add(PartitionId partition, WaiterId id, const Demand& demand, Instant arrived);
  void remove(PartitionId partition, WaiterId id);
  std::size_t reserved(PartitionId partition, const WaitSource& source) const;
  // Whether a waiter goes on waiting, although it has been without a leader for this much longer
  // than its timeout.
  bool awaits_link_repair(const Partition& partition, Duration overdue) const;

  // Returns false unless the query names one partition.
  bool on_message(const Query& query, WaitMessage message);
  Events drain();
  bool needs_drain() const { return has_updates_; }
  bool empty() const { return links_.empty() && queues_.empty(); }

  bool observes(PartitionId partition) const override { return queues_.contains(partition); }
  void on_key_changed(PartitionId partition, ByteView key) override;
  void on_flush(PartitionId partition) override;
  void on_state_replaced(PartitionId partition) override { on_flush(partition); }
  bool reserves_elements(PartitionId partition) const override {
    const auto queue = queues_.find(partition);
    return queue != queues_.end() && queue->second.has_pops();
  }

 private:
  LeaderLink& link_of(PartitionId partition);
  void send(NodeId to, PartitionId partition, WaitMessage message);
  void receive(NodeId from, PartitionId partition, WaitMessage message);
  // These two return whether their second argument is still needed.
  bool drain_link(PartitionId id, LeaderLink& link);
  bool drain_queue(PartitionId id, WaitQueue& queue);

  Runtime& runtime_;
  const Membership& membership_;
  const PeerHealth& health_;
  Queries& queries_;
  Partitions& partitions_;
  std::map<PartitionId, LeaderLink> links_;
  std::map<PartitionId, WaitQueue> queues_;
  Events events_;
  Timer heartbeat_{runtime_.timers()};  // of the link that is next
  bool has_updates_ = false;
};

}  // namespace kvorum::node
