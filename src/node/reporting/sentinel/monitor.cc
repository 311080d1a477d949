#include "node/reporting/sentinel/monitor.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace kvorum::node {
namespace {

// Sequence numbers begin with the node's boot count, so that late replies match no later start.
constexpr int kSequenceBits = 40;

}  // namespace

NodeMonitor::NodeMonitor(Runtime& runtime, ClusterModule& cluster)
    : runtime_(runtime), cluster_(cluster), enabled_(runtime.options().sentinel_port != 0) {
  send_.set(runtime.started());
  own_.sequence = runtime.options().boot << kSequenceBits;
  own_.sentinel_port = runtime.options().sentinel_port;
}

void NodeMonitor::on_heartbeat(NodeId from, const Heartbeat& heartbeat) {
  enabled_ = enabled_ || heartbeat.sentinel_port != 0;
  if (!is_active() || !cluster_.membership.contains(from)) {
    return;
  }
  peers_[from] = heartbeat;
  own_.has_clients = own_.has_clients || heartbeat.has_clients;
  if (heartbeat.wants_reply) {
    send(from, false);
  }
}

void NodeMonitor::set_state(bool ready, bool stopping, std::uint64_t epoch) {
  const auto now = runtime_.now().mono;
  if (own_.health == NodeHealth::kReady) {
    ready_at_ = now;
  }
  auto health = now - ready_at_ < down_after() ? NodeHealth::kRecovering : NodeHealth::kUnavailable;
  if (stopping || ready) {
    health = stopping ? NodeHealth::kDown : NodeHealth::kReady;
  }
  if (health != own_.health || epoch != own_.epoch) {
    send_.set(now);
  }
  own_.health = health;
  own_.epoch = epoch;
}

void NodeMonitor::probe() {
  own_.wants_reply = true;
  send_.set(runtime_.now().mono);
}

void NodeMonitor::send_due() {
  const auto now = runtime_.now().mono;
  if (!is_send_due()) {
    return;
  }
  send_.set(now + interval());
  ++own_.sequence;
  const bool wants_reply = std::exchange(own_.wants_reply, false);
  for (const auto node : cluster_.membership.nodes()) {
    if (node != runtime_.self()) {
      auto& last = peers_[node];
      last.health = health(node);  // one that was down stays so until its next heartbeat
      send(node, wants_reply);
    }
  }
}

NodeHealth NodeMonitor::health(NodeId node) const {
  if (node == runtime_.self()) {
    return own_.health;
  }
  if (!cluster_.membership.is_up(node) || is_silent(node)) {
    return NodeHealth::kDown;
  }
  const auto peer = peers_.find(node);
  // Without heartbeats, the state of the link is all that is known.
  return peer == peers_.end() ? NodeHealth::kReady : peer->second.health;
}

std::uint16_t NodeMonitor::sentinel_port(NodeId node) const {
  if (node == runtime_.self()) {
    return own_.sentinel_port;
  }
  const auto peer = peers_.find(node);
  return peer == peers_.end() ? 0 : peer->second.sentinel_port;
}

bool NodeMonitor::confirms(NodeId node, std::uint64_t round) const {
  const auto peer = peers_.find(node);
  if (peer == peers_.end()) {
    return node == runtime_.self();
  }
  const auto& last = peer->second;
  return last.acknowledged >= round && last.acknowledged <= own_.sequence &&
         last.epoch == own_.epoch;
}

bool NodeMonitor::majority_confirms(std::uint64_t round) const {
  return holds_for_majority(cluster_.metadata.voters(),
                            [&](NodeId node) { return confirms(node, round); });
}

bool NodeMonitor::is_isolated() const {
  return !holds_for_majority(cluster_.metadata.voters(),
                             [this](NodeId node) { return !is_silent(node); });
}

// While the link is up, silent_for() begins only once the probes are overdue.
bool NodeMonitor::is_silent(NodeId node) const {
  const auto overdue = cluster_.membership.is_up(node) ? kProbeOverdue : Duration();
  return !cluster_.peer_health.is_reachable(node) &&
         cluster_.peer_health.silent_for(node) + overdue >= down_after();
}

void NodeMonitor::send(NodeId to, bool wants_reply) {
  if (cluster_.membership.is_up(to)) {
    auto heartbeat = own_;
    heartbeat.acknowledged = peers_.at(to).sequence;
    heartbeat.wants_reply = wants_reply;
    cluster_.queries.tell(make_query(runtime_.self(), to, heartbeat));
  }
}

}  // namespace kvorum::node
