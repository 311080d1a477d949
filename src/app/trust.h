// The TLS certificates with which a subcommand connects to the nodes.
#pragma once

#include <string>

#include "base/error.h"

namespace kvorum::app {

// As in `kvorum cli`, the nodes' own certificate file serves if the environment names none. Without
// a path, it tries the configuration of the default local cluster.
Result<void> trust_cluster(const std::string& config_path);

}  // namespace kvorum::app
