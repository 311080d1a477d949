// The TLS files with which a node serves, and with which a subcommand connects to the nodes.
#pragma once

#include <string>

#include "app/common/config/config.h"
#include "app/common/config/environment.h"
#include "base/error.h"

namespace kvorum::net {
struct TlsOptions;
}

namespace kvorum::app {

net::TlsOptions tls_options(const ClusterConfig& config);

// The file with which users should verify the nodes; empty without TLS.
std::string ca_file_for_clients(const ClusterConfig& config);

// These choose the files for this process's client connections. The first choice stands, and
// KVORUM_CACERT precedes all of them.

// The nodes' own files, if they have any.
void trust_nodes(const ClusterConfig& config);
// The files of a server with this environment: its TLS variables, or those of KVORUM_CONFIG.
Result<void> trust_environment(const Environment& environment);
// The files of this configuration. Without a path: of the default local cluster, or of a server
// with this process's environment.
Result<void> trust_cluster(const std::string& config_path);

// Makes this process's connections use KVORUM_REQUIREPASS, if the environment has no other login.
Result<void> use_server_password(const Environment& environment);
// Makes a server's connections to its peers use KVORUM_REQUIREPASS, if the environment has no other
// login, and its TLS variables, if it has no configuration file for trust_nodes().
Result<void> use_server_credentials(const Environment& environment, const std::string& config_path);

}  // namespace kvorum::app
