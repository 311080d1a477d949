// What a node without data does after it has asked its peers: join, bootstrap or wait
// (docs/internals/cluster.md, Starting with a peer list). Nothing here does I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "app/common/admin/admin.h"
#include "app/common/config/config.h"
#include "app/server/peer_list.h"

namespace kvorum::app {

// What a node without data tells its peers about itself.
struct EmptyNode {
  std::uint64_t process = 0;  // random, to tell apart two nodes with one name
  std::string address;        // for clients; empty: it has not found itself in the list
  std::uint16_t peer_port = 0;
  std::uint16_t http_port = 0;
  std::string peers;
  ClusterId cluster;  // that it would bootstrap
  bool has_password = false;
  std::string obstacle;               // why it must not bootstrap; empty if it may
  std::vector<std::string> settings;  // see bootstrap_settings()

  // Names and values in turn. A reader ignores the names that it does not know.
  std::vector<std::string> encode() const;
  static std::optional<EmptyNode> decode(const std::vector<std::string>& pairs);
  friend bool operator==(const EmptyNode&, const EmptyNode&) = default;
};

// A node with a data directory. It is still bootstrapping while its table has no bootstrap id.
struct RunningNode {
  ClusterConfig settings;
  MemberTable table;
};

struct PeerReport {
  client::Endpoint peer;
  std::variant<Error, EmptyNode, RunningNode> answer;
};

struct PeerPlan {
  enum class Action : std::uint8_t { kWait, kJoin, kBootstrap };

  Action action = Action::kWait;
  std::string reason = {};                // of kWait
  PeerList targets = {};                  // of kJoin: the peers that have the cluster
  std::vector<NodeConfig> founders = {};  // of kBootstrap, numbered in the order of the list
};

// The settings on which the founders must agree, as "key = value".
std::vector<std::string> bootstrap_settings(const ClusterConfig& config);
// The same on every founder and at every attempt, so an interrupted bootstrap can continue.
ClusterId derive_cluster_id(const PeerList& peers, const std::vector<std::string>& settings);

// Whether the peer belongs to that cluster, which once had the node and no longer does.
bool has_dropped(const PeerReport& report, ClusterId cluster, NodeId node);

// `reports` has one element for each entry of the list, in its order.
PeerPlan plan_peer_start(const EmptyNode& self, bool was_removed,
                         const std::vector<PeerReport>& reports);

}  // namespace kvorum::app
