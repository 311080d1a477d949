// What `kvorum cluster` does: real server processes on this machine. Every function prints what
// happened and gives the program's exit code.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "app/common/config/config.h"
#include "app/common/config/discovery_ports.h"
#include "app/common/local_cluster/cluster_dir.h"
#include "base/ids.h"
#include "base/time.h"

namespace kvorum::app {

struct StartOptions {
  std::string data;
  // Empty: the default, or what the cluster was formed with.
  std::optional<std::uint32_t> nodes;
  std::optional<std::uint32_t> base_port;
  std::optional<std::uint32_t> databases;
  std::optional<std::string> store;
  std::optional<std::string> zones;  // separated by commas
  std::optional<std::uint64_t> memory_budget_bytes;
  std::optional<std::vector<std::string>> http_origins;
  MainWords main;
  bool session = false;  // --level session: `main` is eventual, and gets that level as its policy
  std::string links;     // a topology file; empty: none
  std::optional<Duration> links_unit;
  bool requirepass = false;
  PerProtocol<bool> speaks{};                         // beside Redis' and HTTP
  PerDiscoveryPort<std::uint16_t> discovery_ports{};  // the first one to try; 0: none
  bool detach = false;
  bool verbose = false;
  bool records = false;
};

Result<ClusterConfig> new_config(const StartOptions& options);
// A cluster that was formed keeps what it was formed with.
Result<void> check_unchanged(const StartOptions& options, const ClusterConfig& config,
                             const std::string& path);

// The cluster's configuration, locked for a change.
Result<ClusterConfig> open_for_change(ClusterDir& dir);
// By its number, or `leader`, to be changed.
Result<NodeConfig> open_node(ClusterDir& dir, const std::string& word);

int cluster_add(const std::string& data, const std::optional<std::string>& zone);
int cluster_remove(const std::string& data, const std::string& node, bool force, bool ignore_zones);
int cluster_start(const StartOptions& options);
int cluster_stop(const std::string& data);
int cluster_status(const std::string& data, bool json);
int cluster_kill(const std::string& data, const std::string& node, bool hard);
int cluster_restart(const std::string& data, const std::string& node);

}  // namespace kvorum::app
