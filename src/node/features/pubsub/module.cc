#include "node/features/pubsub/module.h"

#include <functional>
#include <memory>
#include <utility>

#include "base/mutant.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"

namespace kvorum::node {

PubSubModule::PubSubModule(const Deps& deps)
    : subscriptions(deps.runtime, deps.sessions, deps.pipeline, deps.cluster.metadata, deps.slots),
      relay(deps.runtime, deps.cluster.membership, subscriptions,
            [this](PartitionId id, Index index) { return logged.has_delivered(id, index); }),
      subscribers(subscriptions, &relay),
      relayed(deps.runtime, deps.sessions.memory(), deps.partitions, subscriptions, relay),
      logged({deps.cluster.metadata, deps.partitions, subscriptions, relay, relayed, deps.slots},
             {deps.sessions.memory(), backlog_limit(deps.runtime.options().memory_budget)}),
      tracking(deps.sessions, deps.pipeline, deps.partitions, deps.cluster.metadata),
      remote_tracking({deps.runtime, deps.sessions.memory(), deps.partitions, deps.cluster.metadata,
                       deps.ordered.groups, relay, tracking}),
      changes(deps.partitions, deps.ordered.groups, relay),
      tracking_commands(deps.sessions, deps.cluster.keyspaces, tracking, remote_tracking),
      requests{deps.runtime, deps.sessions, deps.partitions, subscriptions, relay, logged},
      hooks({requests, deps.pipeline, subscribers, tracking, remote_tracking, tracking_commands}),
      deps_(deps) {
  deps.ordered.partition_deps.observers.push_back(&logged);
  deps.ordered.partition_deps.observers.push_back(&tracking);
  deps.ordered.partition_deps.observers.push_back(&remote_tracking);
  deps.ordered.partition_deps.observers.push_back(&changes);
  relay.set_stuck_check([&disk = deps.ordered.partition_deps.disk] {
    // A disk that is merely busy will catch up.
    return (disk.is_low() || disk.queue().is_stalled()) && disk.holds_up_logs() &&
           !KVORUM_MUTANT(kStuckSubscriber);
  });
  deps.cluster.query_router.add<RelayFrame>(relay);
  deps.pipeline.on_reads(std::bind_front(&PubSubHooks::on_replied, &hooks));
  for (const auto form : kSubscribeForms) {
    deps.handlers.on_request(form.handler, [this, form](Args args) -> RequestPtr {
      return std::make_unique<SubscribeRequest>(requests, form, args);
    });
  }
  deps.cluster.settings.define(
      {"notify-keyspace-events", Settings::Scope::kCluster, "",
       [](ByteView text) {
         return kv::parse_event_classes(text).transform(kv::event_classes_text);
       },
       [this](ByteView text) { logged.configure(kv::parse_event_classes(text).value_or(0)); }});
}

void PubSubModule::on_disconnect(Session& session) {
  subscriptions.remove_all(session);
  logged.on_disconnect(session.id);
  if (subscriptions.empty()) {
    relayed.release_all();
  }
  tracking.disable(session);
  remote_tracking.on_disconnect(session.id);
}

void PubSubModule::on_switch(const Keyspace& keyspace) {
  for (const auto& [id, partition] : deps_.partitions) {
    if (keyspace.had(id)) {
      relayed.before_switch(*partition, descendants_of(keyspace, id));
    }
  }
  remote_tracking.forget_dropped();
  tracking.invalidate_all();
}

void PubSubModule::tick() {
  const auto now = deps_.runtime.now().mono;
  relay.tick();
  logged.tick(now);
  relayed.tick();
  moved_channels_.tick();
  changes.tick(lag_monitor_, now);
  remote_tracking.tick();
  if (tracking.clients() > 0) {
    tracking.tick(lag_monitor_, now);
  }
  if (subscriptions.clients() > 0 || isolated_) {
    subscriptions.disconnect_slow();
    const auto lag = lag_monitor_.poll(deps_.partitions.group0(), now);
    if (!std::exchange(isolated_, lag >= kIsolationTimeout) && isolated_) {
      subscriptions.disconnect_all("this node cannot reach a quorum");
    }
  }
}

void PubSubModule::announce_commits() {
  relay.each_listener([this](NodeId node) {
    deps_.partitions.ready().each(
        [node](Partition& partition) { partition.announce_commit(node); });
  });
}

void PubSubModule::deliver() {
  logged.flush();
  changes.flush();
  relay.process();
  peers_charge_.set(relay.memory_bytes());
  tracking.flush();
}

void PubSubModule::drain(Output& out) {
  relay.set_tracking(remote_tracking.update() ? TrackingDemand::kChanges
                     : tracking.clients() > 0 ? TrackingDemand::kCommits
                                              : TrackingDemand::kNone);
  relay.drain(out);
}

bool PubSubModule::is_handed_over() const {
  return deps_.runtime.now().mono >= stop_deadline_ || !relay.has_listeners() ||
         (!relayed.is_handing_over() && !changes.is_handing_over() && relay.is_flushed());
}

}  // namespace kvorum::node
