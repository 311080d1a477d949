// kvorum server --peers: finds out which member of which cluster this node is, from its data
// directory or else from its peers.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "app/common/config/config.h"
#include "app/server/joiner.h"
#include "app/server/peer_list.h"
#include "model/cluster/members.h"
#include "store/store.h"

namespace kvorum::app {

struct PeerFlags {
  std::string list;  // empty: no --peers
  bool no_bootstrap = false;
};

// The other flags that matter before the node runs. Empty texts are flags that were not given.
struct PeerStartOptions {
  PeerFlags peers;
  std::string host;
  std::optional<std::uint16_t> port;
  std::string data;
  std::string store;
  std::string bind;
  std::string bind_peers;
  std::string bind_http;
  std::uint16_t probe_port = 0;
  Environment environment;
};

struct PeerStart {
  ClusterConfig config;  // its nodes include this one
  NodeId node;
  std::string bind;
  PeerList peers;
  bool bootstraps = false;
  // Of a node that had no data: what to save as cluster.toml, and its admission.
  std::string settings = {};
  std::optional<Admission> admission = {};

  // Opens the data directory and saves these. The identity, which makes it a member's, comes later.
  Result<std::unique_ptr<store::Store>> open(const std::string& data,
                                             const ClusterConfig& effective) const;
  // After the node has failed. One that `kvorum recover` has dropped stores nothing about it, and
  // would fail at every start.
  Result<void> set_aside_if_dropped(const std::string& data) const;
};

// Waits for as long as it takes. The process may exit at any step.
Result<PeerStart> prepare_peer_start(const PeerStartOptions& options);

}  // namespace kvorum::app
