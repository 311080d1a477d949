// Flags that take hosts: those of a server, and those of the subcommands that connect to one.
#pragma once

#include <initializer_list>
#include <string>
#include <vector>

#include "client/connection.h"

namespace CLI {
class App;
}

namespace kvorum::app {

// How the command line names a cluster: -h and -p, -u, or --data; and --config.
struct ClusterAddress {
  client::Endpoint endpoint;
  bool has_host = false;
  bool has_port = false;
  std::string url;
  std::string data;
  std::string config;
  std::string database;  // of the URL, after apply_url()

  // What a subcommand does with them.
  bool config_selects_node = true;  // otherwise --config provides only TLS certificates
  bool takes_database = false;

  // --config, or the cluster.toml in --data. Empty: neither was given.
  std::string config_path() const { return data.empty() ? config : data + "/cluster.toml"; }
};

// Adds these flags, and leaves only --help for the help. `address` must outlive `verb`.
void add_address_flags(CLI::App* verb, ClusterAddress& address);

// Sets the endpoint, and this process's login and TLS files. Errors are kConfig.
Result<void> resolve_address(ClusterAddress& address);
// The resolved endpoint, which may be frozen, and then the configuration's other nodes, unless the
// command line chose one.
std::vector<client::Endpoint> candidate_endpoints(const ClusterAddress& address);

// The steps of resolve_address(), for a subcommand that chooses its TLS files itself, and first.

// Takes the endpoint, the login, the database and the use of TLS from -u, if it was given.
Result<void> apply_url(ClusterAddress& address);
// Without a host, selects a node of the configuration that accepts connections, and prefers those
// on this machine. -p limits the choice to nodes with that port.
void select_node(ClusterAddress& address);
// Logs in with KVORUM_REQUIREPASS if there is no other login, and if these nodes are on this
// machine. Another machine's server must not learn the password. An unreadable file is ignored.
void use_local_server_password(const std::vector<client::Endpoint>& nodes);

// Lets these options take "[::1]" for "::1", and refuse a port.
void accept_bracketed_hosts(CLI::App* verb, std::initializer_list<const char*> options);

}  // namespace kvorum::app
