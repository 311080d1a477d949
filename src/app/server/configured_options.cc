#include "app/server/configured_options.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <functional>

#include "app/common/config/trust.h"
#include "app/common/draw.h"
#include "app/common/host/data_directory.h"
#include "app/common/local_cluster/cluster_dir.h"
#include "app/common/version.h"
#include "app/server/protection.h"
#include "base/address.h"
#include "client/endpoint.h"
#include "kv/commands/dump/limits.h"
#include "node/base/resources/memory_plan.h"

namespace kvorum::app {
namespace {

// Empty unless the node runs as `kvorum cluster` starts it.
std::string cluster_directory_of(const ServerFlags& flags, NodeId self) {
  const std::filesystem::path config(flags.config);
  if (!config.is_absolute()) {
    return {};
  }
  const ClusterDir dir(config.parent_path().string());
  return dir.config_path() == flags.config && dir.data_path(self) == flags.data ? dir.shown() : "";
}

std::size_t command_memory_bytes(const ClusterConfig& config) {
  return std::max<std::size_t>(
      config.command_memory_bytes.value_or(kv::Options().command_memory_bytes),
      kv::kMinCommandValues * config.max_value_bytes);
}

}  // namespace

node::Options node_options(const ClusterConfig& config, const NodeConfig& self,
                           const node::Identity& identity, const ServerFlags& flags) {
  const auto& announced = flags.announced;
  using std::chrono::milliseconds;
  node::Options options;
  options.cluster = config.cluster;
  options.self = self.id;
  options.incarnation = identity.incarnation;
  options.boot = identity.boot;
  options.faults = flags.faults;
  options.tracks_fast_use = !flags.faults;  // a trial may first write to it on an isolated node
  options.preview = flags.preview;
  options.zone = flags.zone;
  for (const auto& node : config.nodes) {
    options.members.push_back(node.id);
    options.addresses[node.id] = {node.host, node.resp_port, node.peer_port};
  }
  options.addresses[self.id] = {self.host, self.resp_port, self.peer_port};
  options.main = config.main;
  options.databases = config.databases;
  options.seed = draw();
  options.may_vote = identity.may_vote;
  options.election_timeout = milliseconds(config.election_timeout_ms);
  options.heartbeat = milliseconds(config.heartbeat_ms);
  options.request_timeout = milliseconds(config.request_timeout_ms);
  if (config.script_timeout_ms) {
    options.script_timeout = milliseconds(*config.script_timeout_ms);
  }
  if (config.script_total_timeout_ms) {
    options.script_total_timeout = milliseconds(*config.script_total_timeout_ms);
  }
  options.kv.script_memory_bytes = config.script_memory_bytes;
  options.memory_budget = config.memory_budget_bytes.value_or(0);
  options.memory_share = config.memory_share;
  options.key_memory_limit = config.key_memory_limit;
  options.kv.max_value_bytes = config.max_value_bytes;
  options.kv.command_memory_bytes = command_memory_bytes(config);
  if (!config.main.leaderless()) {
    options.read_level = *parse_level(config.level);  // the configuration was checked
  }
  options.bootstrap_settings = config.bootstrap_settings;
  options.cluster_is_automatic = config.cluster_is_automatic;
  options.password = config.password;
  options.login_passwords = login_passwords();
  options.plain_user = flags.plain_user;
  options.password_needs = password_needs(config, flags.bind_addresses());
  options.on_network = serves_network(config, flags.bind_addresses());
  options.peers_on_network = !is_loopback(flags.bind_peers);
  options.peers_use_passwords = !requires_peer_tls(config);
  if (config.store != "mem") {
    options.on_superseded = std::bind_front(mark_superseded, flags.data);
  }
  options.address_limits = config.address_limits;
  options.version = kVersion;
  options.resp_port = self.resp_port;
  options.announced = announced.address;
  options.redis_cluster_port = announced.redis_cluster_port;
  options.sentinel_port = self.sentinel_port;
  options.sentinel_name = config.sentinel_name;
  options.maint_notifications = config.maint_notifications;
  return options;
}

net::ServerOptions server_options(const ServerFlags& flags, const ClusterConfig& config,
                                  const NodeConfig& self, const node::Identity& identity,
                                  const std::shared_ptr<RaisedSizes>& raised,
                                  const std::shared_ptr<AnnouncedAddresses>& announced) {
  constexpr std::size_t kRequestOverhead = std::size_t{1} << 20;
  net::ServerOptions options;
  options.cluster = config.cluster;
  options.self = self.id;
  options.incarnation = identity.incarnation;
  options.clients = {flags.bind, self.resp_port};
  options.peer_listener = {flags.bind_peers, self.peer_port};
  for (const auto& node : config.nodes) {
    options.peers.push_back({node.id, {node.host, node.peer_port}});
  }
  options.max_pipeline_bytes = config.max_pipeline_bytes.value_or(options.max_pipeline_bytes);
  if (config.key_memory_limit != 0) {
    options.peer_record_bytes =
        std::min(options.peer_record_bytes, 2 * node::write_window_limit(config.key_memory_limit));
  }
  options.client_memory_bytes = config.maxmemory_clients.value_or(0);
  options.io_threads = config.io_threads.value_or(0);
  auto& requests = options.requests;
  requests.bulk_bytes = config.max_value_bytes;
  requests.raised_bulk_bytes = [raised] { return raised->value_bytes.load(); };
  requests.raised_payload_bytes = [raised] { return raised->payload_bytes.load(); };
  requests.payload_bytes = kv::max_payload_bytes(command_memory_bytes(config));
  requests.request_bytes =
      std::max<std::size_t>(requests.request_bytes, config.max_value_bytes + kRequestOverhead);
  options.tls = tls_options(config);
  options.fronts =
      fronts_of(config, self, {flags.bind, flags.bind_http},
                {flags.http_origins, flags.faults, announced, cluster_directory_of(flags, self.id)},
                requests);
  if (flags.probe_port != 0) {
    options.fronts.push_back(probe_front(self.id, {flags.bind_http, flags.probe_port}));
  }
  if (!flags.unix_socket.empty()) {
    options.fronts.push_back(unix_socket_front(flags.unix_socket, requests));
  }
  return options;
}

}  // namespace kvorum::app
