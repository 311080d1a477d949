// Builds the parts of pubsub/, and passes the node's events to them.
#pragma once

#include "node/base/cluster/module.h"
#include "node/features/pubsub/change_source.h"
#include "node/features/pubsub/dispatch_hooks.h"
#include "node/features/pubsub/lag_monitor.h"
#include "node/features/pubsub/moved_channels.h"
#include "node/replication/ordered/module.h"

namespace kvorum::node {

class PubSubModule {
 public:
  // Subscribers are disconnected when their node has had no quorum for this long.
  static constexpr Duration kIsolationTimeout = 5s;
  // A stopping node waits this long for its peers to take over.
  static constexpr Duration kHandoverTimeout = 2s;

  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    Handlers& handlers;
    Partitions& partitions;
    ClusterModule& cluster;
    OrderedModule& ordered;
    const SlotMap& slots;
  };

  explicit PubSubModule(const Deps& deps);
  PubSubModule(const PubSubModule&) = delete;  // its parts refer to one another

  void on_disconnect(Session& session);
  // A split of the keyspace has switched. Its parents are still open.
  void on_switch(const Keyspace& keyspace);
  // Every 100 ms.
  void tick();
  // Before the partitions are drained: listening followers should not wait for a heartbeat.
  void announce_commits();
  // Before each drain of a partition.
  void observe(const Partition& partition) {
    relayed.observe(partition);
    changes.observe(partition);
  }
  // After the partitions are drained: writes messages and invalidations to the clients.
  void deliver();
  bool has_pending() const { return logged.has_pending() || tracking.has_pending(); }
  void drain(Output& out);
  void begin_shutdown() { stop_deadline_ = deps_.runtime.now().mono + kHandoverTimeout; }
  // Whether a stop would cost the clients of other nodes no message and no invalidation.
  bool is_handed_over() const;

  Subscriptions subscriptions;
  Relay relay;
  ClusterSubscribers subscribers;
  RelayedLogs relayed;
  LoggedMessages logged;
  Tracking tracking;
  RemoteTracking remote_tracking;
  ChangeSource changes;
  TrackingCommands tracking_commands;
  PubSubDeps requests;
  PubSubHooks hooks;

 private:
  Deps deps_;
  Charge peers_charge_{deps_.sessions.memory().shared(), MemoryKind::kPeerSubscriptions};
  MovedChannels moved_channels_{deps_.sessions, deps_.pipeline, subscriptions, deps_.slots};
  LagMonitor lag_monitor_;
  bool isolated_ = false;
  Instant stop_deadline_ = Instant::min();
};

}  // namespace kvorum::node
