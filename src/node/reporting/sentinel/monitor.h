// Heartbeats in which the nodes report whether they can serve clients, and confirm the primary.
// PeerHealth decides which nodes are silent. Runs only if some node has a Sentinel port.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "model/cluster/peer_command.h"
#include "model/cluster/peer_thresholds.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"

namespace kvorum::node {

enum class NodeHealth : std::uint8_t {
  kReady,
  kRecovering,   // not ready for a moment, as during an election
  kUnavailable,  // not ready for longer
  kDown,         // stopping or unreachable
};

struct Heartbeat {
  static constexpr PeerOp kOp = PeerOp::kNodeHeartbeat;

  std::uint64_t sequence = 0;
  std::uint64_t acknowledged = 0;  // the last sequence number from the receiver
  std::uint64_t epoch = 0;         // of the primary that the sender knows
  std::uint16_t sentinel_port = 0;
  NodeHealth health = NodeHealth::kRecovering;
  bool wants_reply = false;
  bool has_clients = false;  // some client has asked some node for the primary

  static void each_field(auto& self, auto& field) {
    field.command_header();
    field.arguments([&] {
      field(self.sequence, self.acknowledged, self.epoch);
      field.fixed(self.sentinel_port);
      field(self.health, self.wants_reply, self.has_clients);
    });
    field.on_decoded(self.health, [](NodeHealth& one) { one = std::min(one, NodeHealth::kDown); });
  }
};

class NodeMonitor {
 public:
  NodeMonitor(Runtime& runtime, ClusterModule& cluster);

  bool is_active() const { return enabled_ && cluster_.metadata.is_formed(); }
  Duration interval() const { return 2 * runtime_.options().heartbeat; }
  Duration down_after() const {
    return std::max(kSentinelDownTimeouts * runtime_.options().election_timeout, kProbeOverdue);
  }

  void on_heartbeat(NodeId from, const Heartbeat& heartbeat);
  void on_client() { own_.has_clients = true; }
  void set_state(bool ready, bool stopping, std::uint64_t epoch);
  std::uint64_t next_round() const { return own_.sequence + 1; }
  // Sends the next round early, and has the peers reply at once.
  void probe();
  void send_due();
  bool is_send_due() const { return send_.is_due(runtime_.now().mono); }

  NodeHealth health(NodeId node) const;
  std::uint16_t sentinel_port(NodeId node) const;
  bool has_clients() const { return own_.has_clients; }
  // Whether the node has replied to that round, and knows the same primary as this node.
  bool confirms(NodeId node, std::uint64_t round) const;
  bool majority_confirms(std::uint64_t round) const;
  // Whether a majority of the voters has been silent for down_after().
  bool is_isolated() const;

 private:
  bool is_silent(NodeId node) const;
  void send(NodeId to, bool wants_reply);

  Runtime& runtime_;
  ClusterModule& cluster_;
  bool enabled_;
  Heartbeat own_;
  std::map<NodeId, Heartbeat> peers_;  // the last one of each
  Instant ready_at_ = runtime_.started();
  Timer send_{runtime_.timers()};
};

}  // namespace kvorum::node
