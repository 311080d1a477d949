// --links of `kvorum cluster start` and `kvorum server`: node count, client ports and link delays
// from the topology files that `kvorum run` reads.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "app/common/local_cluster/cluster_dir.h"
#include "app/common/local_cluster/cluster_ops.h"

namespace kvorum::app {

class ClusterLinks {
 public:
  static Result<ClusterLinks> read(const std::string& path, std::optional<Duration> unit);
  // Without a file: this many servers, but at least two, on the default ports and without delays.
  static ClusterLinks default_servers(std::uint32_t count);

  const std::string& path() const { return path_; }  // empty: the default servers
  std::uint32_t servers() const { return static_cast<std::uint32_t>(ports_.size()); }
  bool is_matrix() const { return is_matrix_; }

  // The configuration of a new cluster, with timeouts that are long enough for the delays.
  Result<ClusterConfig> new_config(StartOptions options) const;
  // Fails if an existing cluster has other nodes or ports, or timeouts that are too short.
  Result<void> check_fits(const ClusterConfig& config, const std::string& config_path) const;

  // The arguments of one KV.FAULT command per delayed link, a line each.
  const std::string& rules() const { return rules_; }

 private:
  std::string path_;
  std::vector<std::uint16_t> ports_;       // by node; 0: the file names none
  std::vector<std::uint16_t> http_ports_;  // by node; empty: the file names none
  bool is_matrix_ = false;
  std::string rules_;
  std::int64_t election_timeout_ms_ = 0;
  std::int64_t heartbeat_ms_ = 0;
  std::int64_t request_timeout_ms_ = 0;
};

// Where `kvorum server ID` and `kvorum cli ID` find the servers: ./config.json, or else ./config.
// Empty if neither exists.
std::string find_server_file();
// The default data directory of `kvorum server ID`.
std::string course_server_directory(std::uint32_t id);

// The lines of `rules` for the links from this node to the others of the cluster.
std::vector<std::string> rules_from(NodeId node, const std::string& rules,
                                    const ClusterConfig& config);

// A node forgets its fault rules when it stops, so the cluster's directory keeps them for
// `cluster restart` and later starts.
std::filesystem::path delays_path(const ClusterDir& dir);
// Empty rules remove the file.
Result<void> save_delays(const ClusterDir& dir, const std::string& rules);
// Sets the saved delays of the links from this node.
Result<void> apply_delays(const ClusterDir& dir, const ClusterConfig& config,
                          const NodeConfig& node);

}  // namespace kvorum::app
