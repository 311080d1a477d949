// cluster.toml: who is in the cluster and where, and the settings that all nodes share.
// docs/cluster.example.toml describes every key.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "access/rules.h"
#include "app/common/config/environment.h"
#include "app/common/config/protocols.h"
#include "base/error.h"
#include "base/ids.h"
#include "base/time.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "model/main_words.h"

namespace kvorum::app {

inline constexpr std::uint16_t kDefaultSentinelPort = 26379;
inline constexpr const char* kDefaultSentinelName = "mymaster";

struct NodeConfig {
  NodeId id;
  std::string host = "127.0.0.1";
  std::uint16_t resp_port = 0;
  std::uint16_t peer_port = 0;
  // 0: none.
  std::uint16_t http_port = 0;
  PerProtocol<std::uint16_t> more_ports{};
  std::uint16_t sentinel_port = 0;
  std::uint16_t redis_cluster_port = 0;

  // Those that it cannot start without, 0 included.
  std::vector<std::uint16_t> ports() const {
    std::vector<std::uint16_t> ports{resp_port, peer_port, http_port};
    ports.insert(ports.end(), more_ports.begin(), more_ports.end());
    return ports;
  }
  // Those and the discovery ports.
  std::vector<std::uint16_t> all_ports() const;
};

// The same node with all its ports shifted alike. Nothing: one would be out of range.
std::optional<NodeConfig> with_client_port(NodeConfig node, int resp_port);

struct ClusterConfig {
  ClusterId cluster;
  // With cluster = "auto": the id above is random, and that of the data directory replaces it.
  bool cluster_is_automatic = false;
  Keyspace main = main_keyspace();
  std::uint32_t databases = kMostDatabases;  // keyspaces like `main`, it included
  // The keys of these two that the file or the environment names, with their values.
  std::map<std::string, std::string> bootstrap_settings;
  std::int64_t election_timeout_ms = 300;
  std::int64_t heartbeat_ms = 50;
  std::int64_t request_timeout_ms = 4000;
  std::optional<std::int64_t> script_timeout_ms;
  std::optional<std::int64_t> script_total_timeout_ms;
  std::optional<std::uint64_t> script_memory_bytes;
  std::uint64_t max_value_bytes = std::uint64_t{16} << 20;
  std::uint64_t reserve_bytes = std::uint64_t{64} << 20;
  std::optional<std::uint64_t> command_memory_bytes;  // none: follows the memory
  std::optional<std::uint64_t> maxmemory_clients;     // none: follows the memory; 0: no limit
  std::optional<std::uint64_t> max_pipeline_bytes;    // none: the default of net::ServerOptions
  std::optional<std::uint64_t> io_threads;            // none: follows the cores (cpu_share.h)
  // 0: no bound. None named: a share of the machine's (memory_share.h).
  std::optional<std::uint64_t> memory_budget_bytes;
  // These two are not in the file: they follow the machine and the budget.
  std::uint64_t memory_share = 0;
  std::uint64_t key_memory_limit = 0;
  std::string store = "rocks";  // or mem
  // Of a request on a connection that names none. One of counts makes `main` leaderless.
  std::string level = "linearizable";
  std::string password;        // `requirepass`, as access::hash_password() gives it; empty: none
  bool protected_mode = true;  // each node's own choice, so format_config() leaves it out
  // PEM files; load_config() resolves their paths. `tls` has the certificate (empty: no TLS), and
  // also the key and the CA unless the next two name other files.
  std::string tls;
  std::string tls_key;
  std::string tls_ca;
  bool clients_prove = false;    // by a certificate of their own
  std::string peer_secret;       // a file, or the name of the variable that gave the next field
  std::string peer_secret_text;  // never written to a file
  bool tls_required = true;      // false: plain text goes, too
  access::Quota address_limits;  // what one address may take of a node
  std::string sentinel_name = kDefaultSentinelName;
  bool maint_notifications = false;
  std::string log_level = "info";
  std::vector<std::string> http_origins;  // of web pages that may use HTTP
  std::vector<NodeConfig> nodes;          // ascending ids

  const NodeConfig* find(NodeId id) const;
  bool requires_client_certificates() const {
    return !tls.empty() && clients_prove && tls_required;
  }
};

inline constexpr std::uint32_t kMaxPartitions = 1024;
inline constexpr std::uint32_t kMaxIoThreads = 64;
inline constexpr std::uint32_t kMaxNodes = 99;

bool is_log_level(const std::string& word);  // debug, info, warn, error
bool is_store(const std::string& word);      // rocks, mem
// Whether a value of `requirepass` is '#' and a hash.
bool is_hashed_password(const std::string& text);

// Drops the W and R that an ordered level meets anyway: it writes to a majority, and a linearizable
// read consults one. Without a level they are still an error, since a leaderless keyspace was
// probably meant.
MainWords without_implied_quorums(MainWords main, std::size_t nodes);

// Errors are one line and name file, line and key: "cluster.toml:12: unknown key 'prot' in
// [[node]]". Or they name the variable of `environment` that overrides the key. Unless the nodes
// are those that bootstrap the cluster, the replica counts need not fit their number.
Result<ClusterConfig> parse_config(const std::string& text, const std::string& file_name,
                                   const Environment& environment = {}, bool bootstraps = true);
Result<ClusterConfig> load_config(const std::string& path, const Environment& environment = {},
                                  bool bootstraps = true);
// Applies the variables for all ports but the client port, which is the flag --port.
Result<NodeConfig> with_port_variables(NodeConfig node, const Environment& environment);
// The names of all variables that these functions read.
std::set<std::string> setting_variables();

// What parse_config() reads back.
std::string format_config(const ClusterConfig& config);
std::string format_node(const NodeConfig& node);

}  // namespace kvorum::app
