// Messages that come from applied log entries: PUBLISH in transactions and scripts, and keyspace
// notifications. Each node delivers them to its own subscribers, unless RelayedLogs does.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "kv/commands/notifications.h"
#include "node/base/cluster/metadata.h"
#include "node/features/pubsub/relay.h"
#include "node/features/pubsub/relayed_logs.h"
#include "node/features/pubsub/subscription_start.h"
#include "node/features/pubsub/subscriptions.h"
#include "node/replication/ordered/key_events.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class LoggedMessages final : public KeyObserver {
 public:
  struct Deps {
    const Metadata& metadata;
    Partitions& partitions;
    Subscriptions& local;
    Relay& relay;
    RelayedLogs& relayed;
    const SlotMap& slots;
  };

  LoggedMessages(const Deps& deps, PendingRecords pending)
      : metadata_(deps.metadata),
        partitions_(deps.partitions),
        local_(deps.local),
        relay_(deps.relay),
        relayed_(deps.relayed),
        slots_(deps.slots),
        pending_(std::move(pending)) {}

  // The connection has subscribed before this node reached `start`. If a message for it comes up
  // until then, nobody knows whether it is due, so the connection is closed.
  void on_early_subscription(ConnId conn, SubscriptionStart start) {
    early_.insert_or_assign(conn, std::move(start));
  }
  void on_disconnect(ConnId conn) { early_.erase(conn); }
  void tick(Instant now);
  void configure(EventClasses classes) { classes_ = classes; }
  bool reports_misses() const { return is_enabled(kMissEvents); }
  // Only the node that served the read knows of it, so this event goes through the relay.
  void on_miss(ConnId reader, PartitionId partition, ByteView key);
  void flush();
  bool has_pending() const { return !pending_.empty() || relayed_.has_pending(); }
  // Call it after flush().
  bool has_delivered(PartitionId id, Index index) const;

  // KeyObserver
  bool observes(PartitionId partition) const override;
  void on_publish(PartitionId partition, ByteView channel, ByteView payload, bool sharded) override;
  void before_write(PartitionId partition, const Command& command, const kv::Table& table) override;
  void on_key_changed(PartitionId partition, ByteView key) override;
  void after_write(PartitionId partition, const Command& command, const kv::Table& table) override;
  void on_event(PartitionId partition, const kv::KeyEvent& event) override;
  void on_state_replaced(PartitionId partition) override;

 private:
  bool is_enabled(EventClasses classes) const {
    return (classes_ & classes) != 0 && (classes_ & (kKeyspaceChannel | kEventChannel)) != 0;
  }
  template <class Visit>
  void each_notification(PartitionId partition, const kv::KeyEvent& event, Visit visit) const;
  void add(PartitionId partition, const Publication& message);
  void enqueue(const Publication& message, bool is_own);

  const Metadata& metadata_;
  Partitions& partitions_;
  Subscriptions& local_;
  Relay& relay_;
  RelayedLogs& relayed_;
  const SlotMap& slots_;
  EventClasses classes_ = 0;
  std::map<ConnId, SubscriptionStart> early_;
  std::set<ConnId> in_doubt_;                      // of those, with a message in pending_
  std::map<PartitionId, kv::WriteEvents> writes_;  // in progress; a long one can be suspended
  PendingRecords pending_;                         // `number` is `is_own`
  ByteView loss_reason_;                           // a literal; empty if nothing was lost
};

}  // namespace kvorum::node
