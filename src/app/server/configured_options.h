// Turns the flags and the configuration into the options of the node and of its network layer.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

#include "app/server/fronts.h"
#include "app/server/server_flags.h"
#include "net/server.h"
#include "node/base/cluster/identity.h"
#include "node/base/options.h"

namespace kvorum::app {

// The sizes that CONFIG SET has raised. The node stores them, and the parsers of all threads load
// them.
struct RaisedSizes {
  std::atomic<std::size_t> value_bytes = 0;
  std::atomic<std::size_t> payload_bytes = 0;
};

node::Options node_options(const ClusterConfig& config, const NodeConfig& self,
                           const node::Identity& identity, const ServerFlags& flags);

net::ServerOptions server_options(const ServerFlags& flags, const ClusterConfig& config,
                                  const NodeConfig& self, const node::Identity& identity,
                                  const std::shared_ptr<RaisedSizes>& raised,
                                  const std::shared_ptr<AnnouncedAddresses>& announced);

}  // namespace kvorum::app
