// Opens a node's store and ports, and runs its event loop.
#pragma once

#include "app/server/server_flags.h"

namespace kvorum::app {

// Serves until a signal; the error is what kept it from serving. `shared` is what nodes that join
// get of the configuration.
Result<int> serve(const ServerFlags& flags, const ClusterConfig& config, NodeConfig& self,
                  const ClusterConfig& shared, Joiner* joiner);

}  // namespace kvorum::app
