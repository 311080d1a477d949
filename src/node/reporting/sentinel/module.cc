#include "node/reporting/sentinel/module.h"

#include <utility>
#include <vector>

#include "node/base/version.h"
#include "node/features/cluster_port/cluster_command.h"
#include "node/reporting/sentinel/client_view.h"

namespace kvorum::node {
namespace {

// Every node accepts writes, so each is a master, and lists others as its replicas.
void reply_role(const ClientView& view, const std::vector<NodeId>& others, ReplyWriter& reply) {
  std::vector<SlotMap::Endpoint> replicas;
  for (const auto node : others) {
    const auto address = view.address(node);
    replicas.push_back({address.host, address.client_port});
  }
  reply_master_role(replicas, reply);
}

}  // namespace

FailoverModule::FailoverModule(const Deps& deps)
    : deps_(deps),
      monitor_(deps.runtime, deps.cluster),
      primary_(deps.runtime, deps.cluster.membership, deps.partitions, monitor_),
      events_(deps.runtime, deps.sessions, deps.cluster.membership, monitor_, primary_),
      command_(deps.runtime, deps.cluster, monitor_, primary_),
      port_({deps.runtime, deps.sessions, deps.authorizer, monitor_, primary_, events_, command_}),
      stranded_(deps.runtime, deps.sessions, deps.cluster.keyspaces, monitor_, primary_),
      stand_in_(deps.runtime, deps.sessions, deps.pipeline, monitor_, primary_),
      departure_(deps.runtime, deps.sessions, deps.pipeline, deps.cluster.membership, monitor_,
                 primary_) {
  deps.cluster.query_router.add<Heartbeat>(*this);
  deps.cluster.settings.define(departure_.setting());
  deps.dispatch.dispatcher.on_sentinel_port(std::bind_front(&SentinelPort::make_request, &port_));
  deps.dispatch.client_commands.on_maint_notifications(
      std::bind_front(&Departure::configure, &departure_));
  deps.handlers.on_reply(Handler::kRole, [this](Session& session, Args, ReplyWriter& reply) {
    const auto& membership = deps_.cluster.membership;
    auto others = membership.connected_nodes();
    if (const auto* keyspace = deps_.cluster.keyspaces.of(session);
        keyspace != nullptr && keyspace->is_placed()) {
      others = deps_.groups.residents(*keyspace);
      std::erase_if(others, [&](NodeId node) { return !membership.is_up(node); });
    }
    const auto socket = deps_.sessions.connections().socket(session.id);
    reply_role(ClientView(membership, monitor_, socket.local_address), others, reply);
  });
}

void FailoverModule::on_message(const Query& query, const Heartbeat& heartbeat) {
  monitor_.on_heartbeat(query.from, heartbeat);
  changed_ = true;
}

void FailoverModule::on_metadata() {
  changed_ = has_new_metadata_ = true;
  if (monitor_.is_active()) {
    deps_.runtime.continue_at_once();
  }
}

void FailoverModule::on_disconnect(ConnId conn) {
  events_.on_disconnect(conn);
  departure_.on_disconnect(conn);
}

void FailoverModule::begin_shutdown(std::function<void()> done) {
  departure_.begin(std::move(done));
  changed_ = true;
  drain();
}

void FailoverModule::drain() {
  if (monitor_.is_active() && (changed_ || monitor_.is_send_due())) {
    changed_ = false;
    if (std::exchange(has_new_metadata_, false)) {
      primary_.set_names(
          master_names(deps_.runtime.options().sentinel_name, deps_.cluster, deps_.groups));
    }
    primary_.refresh(main_leader());
    monitor_.set_state(deps_.readiness.state(true) == status::Condition::kReady,
                       departure_.has_begun(), primary_.epoch());
    monitor_.send_due();
    primary_.supervise();
    events_.announce_changes();
    port_.wake_waiting();
    stranded_.check();
    stand_in_.check();
  }
  departure_.advance();
}

NodeId FailoverModule::main_leader() const {
  const auto* main = deps_.cluster.metadata.keyspaces().find(KeyspaceId());
  return main == nullptr ? NodeId() : deps_.groups.leadership(main->first_partition).leader;
}

}  // namespace kvorum::node
