// kvorum server: one replica process.
#include "net/server.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <spdlog/spdlog.h>
#include <sysexits.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "app/common/config/config.h"
#include "app/common/config/discovery_ports.h"
#include "app/common/config/trust.h"
#include "app/common/draw.h"
#include "app/common/host/data_directory.h"
#include "app/common/host/load_reporter.h"
#include "app/common/host/memory_share.h"
#include "app/common/local_cluster/process.h"
#include "app/common/verbs.h"
#include "app/common/version.h"
#include "app/server/announce.h"
#include "app/server/cpu_share.h"
#include "app/server/fronts.h"
#include "app/server/joiner.h"
#include "app/server/memory_trimmer.h"
#include "app/server/open_files.h"
#include "app/server/peer_list.h"
#include "app/server/peer_start.h"
#include "app/server/process_figures.h"
#include "app/server/protection.h"
#include "app/server/queued_log.h"
#include "app/server/reserved_ports.h"
#include "app/server/server_flags.h"
#include "app/server/trace_file.h"
#include "base/address.h"
#include "client/endpoint.h"
#include "kv/commands/dump/limits.h"
#include "net/descriptor_limit.h"
#include "net/loop.h"
#include "node/base/cluster/identity.h"
#include "node/base/cluster/membership.h"
#include "node/base/disk.h"
#include "node/base/resources/memory_plan.h"
#include "node/base/version.h"
#include "node/node.h"
#include "store/store.h"
#include "trace/activity_log.h"

namespace kvorum::app {
namespace {

void set_up_log(const std::string& level) {
  spdlog::drop("kvorum");
  auto log = std::make_shared<spdlog::logger>("kvorum", QueuedLog::of_process());
  log->set_pattern("%Y-%m-%dT%H:%M:%S.%e %^%l%$ %v");
  log->set_level(spdlog::level::from_str(level));
  log->flush_on(spdlog::level::trace);
  spdlog::set_default_logger(std::move(log));
}

// The lines of --verbose appear at every log level.
trace::ActivityLog::Print activity_printer() {
  auto log = spdlog::default_logger()->clone(QueuedLog::kActivityLogger);
  log->set_level(std::min(log->level(), spdlog::level::info));
  return [log](node::LogLevel level, const std::string& line) {
    log->log(level == node::LogLevel::kDebug ? spdlog::level::debug : spdlog::level::info, line);
  };
}

// Before anything is written. The server binds again: somebody may come in between.
Result<void> check_ports(const ServerFlags& flags, const NodeConfig& node) {
  std::vector<std::pair<std::string, std::uint16_t>> all{{flags.bind, node.resp_port},
                                                         {flags.bind_peers, node.peer_port},
                                                         {flags.bind_http, node.http_port}};
  all.emplace_back(flags.bind_http, flags.probe_port);
  for (const auto port : node.more_ports) {
    all.emplace_back(flags.bind, port);
  }
  for (const auto& [host, port] : all) {
    if (port != 0 && !port_is_free(host, port) && errno == EADDRINUSE) {
      return fail(ErrorCode::kConfig, "port {} is in use", port);
    }
  }
  return {};
}

std::size_t command_memory_bytes(const ClusterConfig& config) {
  return std::max<std::size_t>(
      config.command_memory_bytes.value_or(kv::Options().command_memory_bytes),
      kv::kMinCommandValues * config.max_value_bytes);
}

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
  options.preview = flags.preview;
  options.rewrite_bytes = flags.preview ? options.rewrite_bytes : SIZE_MAX;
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

// The sizes that CONFIG SET has raised. The node stores them, and the parsers of all threads load
// them.
struct RaisedSizes {
  std::atomic<std::size_t> value_bytes = 0;
  std::atomic<std::size_t> payload_bytes = 0;
};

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
  options.fronts = fronts_of(config, self, {flags.bind, flags.bind_http},
                             {flags.http_origins, flags.faults, announced}, requests);
  if (flags.probe_port != 0) {
    options.fronts.push_back(probe_front(self.id, {flags.bind_http, flags.probe_port}));
  }
  if (!flags.unix_socket.empty()) {
    options.fronts.push_back(unix_socket_front(flags.unix_socket, requests));
  }
  return options;
}

std::function<node::ProcessFigures()> figures_of_process(const std::string& data,
                                                         const ClusterConfig& config) {
  const auto start = std::chrono::duration_cast<std::chrono::seconds>(
      std::chrono::system_clock::now().time_since_epoch());
  return [start, data, reserve = config.reserve_bytes, files = OpenFiles()]() mutable {
    auto figures = process_figures(start.count(), data);
    figures.open_files = files.count(std::chrono::steady_clock::now());
    figures.reserve_bytes = reserve;
    return figures;
  };
}

std::function<status::ResourceUsage()> usage_of_process(const std::string& data) {
  return [data, total = allowed_memory()] {
    auto usage = resource_usage(data);
    if (total > 0) {
      usage.memory_total = total;
    }
    return usage;
  };
}

void warn_of_strangers(const store::Store& store, const ClusterConfig& config) {
  const auto list = node::read_members(store).value_or(MemberList());
  for (const auto& node : config.nodes) {
    if (list.version != 0 && list.find(node.id) == nullptr && !list.is_removed(node.id)) {
      spdlog::warn(
          "node {} is in the configuration, but is not a member until it starts with --join",
          node.id.value());
    }
  }
}

// A node that has joined knows the other members only from its data directory.
net::ServerOptions with_member_check(const store::Store& store, net::ServerOptions options) {
  options.checks_members = node::read_version(store).value_or(0) < kOldestVersion;
  if (!options.checks_members) {
    return options;
  }
  const auto list = node::read_members(store).value_or(MemberList());
  for (const auto& member : list.members) {
    if (std::ranges::count(options.peers, member.id, &net::Peer::node) == 0) {
      options.peers.push_back({member.id, {member.address.host, member.address.peer_port}});
    }
  }
  return options;
}

bool has_data_to_load(const ServerFlags& flags, const ClusterConfig& config) {
  return config.store != "mem" && is_data_directory(flags.data);
}

// Null if there is nothing to load.
std::unique_ptr<LoadReporter> report_loading(const ServerFlags& flags, const ClusterConfig& config,
                                             const NodeConfig& self) {
  if (!has_data_to_load(flags, config)) {
    return nullptr;
  }
  WaitingServer::Options ports;
  ports.http = {{flags.bind_http, self.http_port}, {flags.bind_http, flags.probe_port}};
  ports.tls = tls_options(config);
  return std::make_unique<LoadReporter>(*load_progress(), std::move(ports));
}

void log_start(const ServerFlags& flags, const ClusterConfig& config, const NodeConfig& self,
               const node::Options& options) {
  spdlog::info(
      "node {} of cluster {:016x}: listening on {}, clients on port {}, peers on port {}, start "
      "number {}",
      self.id.value(), config.cluster.value(), flags.bind, self.resp_port, self.peer_port,
      options.boot);
  if (options.memory_budget > 0) {
    spdlog::info("memory budget {} bytes: above it, values are kept only on disk",
                 options.memory_budget);
  }
  if (config.io_threads > 0) {
    spdlog::info("I/O threads: {}", *config.io_threads);
  }
  log_fronts(self);
  log_reachability(self, flags.bind, flags.bind_peers, flags.announced);
}

// Serves until a signal; the error is what kept it from serving. `shared` is what nodes that join
// get of the configuration.
Result<int> serve(const ServerFlags& flags, const ClusterConfig& config, NodeConfig& self,
                  const ClusterConfig& shared, Joiner* joiner) {
  ReservedPorts ports;
  if (auto reserved = has_data_to_load(flags, config) ? ports.reserve(flags, self) : Result<void>();
      !reserved) {
    return tl::unexpected(std::move(reserved.error()));
  }
  auto reporter = report_loading(flags, config, self);
  auto store = joiner != nullptr       ? joiner->open(config, self, flags.bind_addresses())
               : flags.peer_start      ? flags.peer_start->open(flags.data, config)
               : config.store == "mem" ? store::open_mem()
                                       : open_data_directory(flags.data, config);
  if (!store) {
    return tl::unexpected(std::move(store.error()));
  }
  warn_of_strangers(**store, config);
  const auto identity = node::identify(**store, config.cluster, self.id, Incarnation(draw()));
  if (!identity) {
    return tl::unexpected(identity.error());
  }
  const auto raised = std::make_shared<RaisedSizes>();
  const auto announced = std::make_shared<AnnouncedAddresses>();
  auto server = net::Server::create(with_member_check(
      **store, server_options(flags, config, self, *identity, raised, announced)));
  if (!server) {
    return tl::unexpected(std::move(server.error()));
  }
  auto options = node_options(config, self, *identity, flags);
  options.on_value_limit = [raised](std::size_t bytes) { raised->value_bytes = bytes; };
  options.on_command_memory = [raised](std::size_t bytes) {
    raised->payload_bytes = kv::max_payload_bytes(bytes);
  };
  options.on_announced = [announced](const AnnouncedAddresses& all) { *announced = all; };

  options.init = flags.init && joiner == nullptr;
  options.shared_config = shared_config(shared, self);
  for (const auto node : flags.without) {
    options.without.emplace_back(node);
  }
  options.process = figures_of_process(config.store == "mem" ? "" : flags.data, config);
  options.resource_usage = usage_of_process(config.store == "mem" ? "" : flags.data);
  options.clock = [] { return net::Loop::now().mono; };
  options.durable = config.store != "mem";
  options.bind = flags.bind;
  const auto trace = TraceFile::open(flags.trace, self.id, config.main);
  if (!trace) {
    return tl::unexpected(trace.error());
  }
  trace::ActivityLog activity(self.id, activity_printer());
  const node::Charge log_memory((*server)->memory().shared(), node::MemoryKind::kOutput,
                                flags.verbose ? QueuedLog::kMemoryBytes : 0);
  options.observer = *trace ? &(*trace)->observer() : flags.verbose ? &activity : nullptr;
  auto node = node::Node::open(options, **store, **server, net::Loop::now());
  if (!node) {
    return tl::unexpected(std::move(node.error()));
  }
  if (flags.links_start) {
    flags.links_start->set_delays(**node);
  }
  reporter.reset();
  ports.release();
  if (auto listening = (*server)->listen(); !listening) {
    return tl::unexpected(std::move(listening.error()));
  }
  log_start(flags, config, self, options);
  node::Disk disk(**store, [] { return net::Loop::now().mono; });
  return (*server)->run(**node, disk);
}

// A cluster that is formed without some of its nodes needs a majority all the same.
Result<void> check_without(const ServerFlags& flags, const ClusterConfig& config) {
  const std::set<std::uint32_t> without(flags.without.begin(), flags.without.end());
  for (const auto node : without) {
    if (config.find(NodeId(node)) == nullptr || node == flags.node) {
      return fail(ErrorCode::kConfig, "--without {}: {}", node,
                  node == flags.node ? "that is this node" : "the configuration has no such node");
    }
  }
  if (2 * without.size() >= config.nodes.size()) {
    return fail(ErrorCode::kConfig, "--without: {} of {} nodes are not a majority",
                config.nodes.size() - without.size(), config.nodes.size());
  }
  return {};
}

// The settings of a node that has joined list only itself.
std::size_t count_nodes_on(const std::string& host, const ServerFlags& flags,
                           const ClusterConfig& config) {
  const auto configured = std::ranges::count(config.nodes, host, &NodeConfig::host);
  const auto listed =
      flags.peer_start ? std::ranges::count(flags.peer_start->peers, host, &client::Endpoint::host)
                       : 0;
  return static_cast<std::size_t>(std::max<std::ptrdiff_t>({configured, listed, 1}));
}

// `here` is the number of nodes that share the machine.
void set_automatic_limits(ClusterConfig& config, std::size_t here) {
  const auto share = within_address_space(allowed_memory() / here, address_space_limit());
  const auto shares =
      node::divide_memory(share, config.store == "mem" ? 0 : config.memory_budget_bytes);
  config.memory_share = share;
  config.memory_budget_bytes = shares.budget;
  config.key_memory_limit = shares.keys;
  if (!config.command_memory_bytes && share != 0) {
    config.command_memory_bytes = shares.command;
  }
  config.maxmemory_clients = config.maxmemory_clients.value_or(shares.clients);
  if (!config.io_threads) {
    config.io_threads = default_io_threads(cores_within_quota(affinity_cores()), here);
  }
}

Result<NodeConfig> find_self(const ServerFlags& flags, const ClusterConfig& config) {
  const auto* found = config.find(NodeId(flags.node));
  if (found == nullptr) {
    return fail(ErrorCode::kConfig, "{} has no node {}", flags.config, flags.node);
  }
  return check_without(flags, config).map([found] { return *found; });
}

void choose_ports(ServerFlags& flags, NodeConfig& self) {
  for (std::size_t i = 0; i < kProtocolCount; ++i) {
    self.more_ports[i] = flags.more_ports[i].value_or(self.more_ports[i]);
  }
  for (std::size_t i = 0; i < kDiscoveryPorts.size(); ++i) {
    auto& port = self.*kDiscoveryPorts[i].field;
    port = flags.discovery_ports[i].value_or(port);
  }
  if (flags.bind.empty() && !flags.join.target.empty()) {
    flags.bind = self.host;
  } else if (flags.bind.empty()) {
    flags.bind = self.host == "::1" ? self.host : "127.0.0.1";
  }
  flags.bind = listening_host(flags.bind);
  flags.bind_peers = flags.bind_peers.empty() ? flags.bind : listening_host(flags.bind_peers);
  flags.bind_http = flags.bind_http.empty() ? flags.bind : listening_host(flags.bind_http);
}

// Another start would find the same damage, so the package's unit does not restart after
// EX_DATAERR. All other callers get the usual exit code.
int exit_code_of_failed_start(const Error& error) {
  const char* const service = std::getenv("SYSTEMD_EXEC_PID");
  const bool is_service = service != nullptr && service == std::to_string(::getpid());
  return is_service && error.code == ErrorCode::kCorrupt ? EX_DATAERR : kFailed;
}

int run_server(ServerFlags flags, Joiner* joiner) {
  auto config = flags.peer_start    ? flags.peer_start->config
                : flags.links_start ? flags.links_start->config
                : joiner != nullptr ? joiner->load_settings(flags.config)
                                    : load_config(flags.config, flags.environment);
  if (!config) {
    return report(config.error());
  }
  config->store = flags.store.empty() ? config->store : flags.store;
  if (flags.memory_budget_bytes) {
    config->memory_budget_bytes = flags.memory_budget_bytes;
  }
  if (config->memory_budget_bytes.value_or(0) > 0 && config->store == "mem") {
    return complain(
        kBadInput,
        "a memory budget needs --store rocks, because values above the budget are kept on disk");
  }
  auto found = joiner != nullptr ? joiner->describe_self(*config) : find_self(flags, *config);
  found = found ? with_port_variables(*found, flags.environment) : found;
  if (!found) {
    return complain(kBadInput, found.error().detail);
  }
  auto self = *found;
  adopt_stored_cluster_id(flags.data, *config);
  const auto shared = *config;
  if (flags.io_threads) {
    config->io_threads = flags.io_threads;
  }
  set_automatic_limits(*config, count_nodes_on(self.host, flags, *config));
  choose_ports(flags, self);
  if (const auto free = check_ports(flags, self); !free) {
    return complain(kFailed, free.error().detail);
  }
  set_up_log(flags.log_level.empty() ? config->log_level : flags.log_level);
  drop_taken_discovery_ports(self, flags.bind, flags.config);
  const auto announced = parse_announcement(flags.announce, self);
  if (!announced) {
    return complain(kBadInput, announced.error().detail);
  }
  flags.announced = *announced;
  if (flags.announced.redis_cluster_port == 0) {
    self.redis_cluster_port = 0;  // its slot map could not name this node
  }
  const MemoryTrimmer trimmer(config->memory_share);
  const auto ended = serve(flags, *config, self, shared, joiner);
  if (ended) {
    spdlog::info("node {} has stopped", self.id.value());
  }
  if (!ended) {
    spdlog::shutdown();
    const auto& error = ended.error();
    return complain(exit_code_of_failed_start(error),
                    error.detail.empty() ? default_text(error.code) : error.detail);
  }
  return *ended == 0 ? kOk : kFailed;
}

int run_with_peers(ServerFlags flags) {
  const std::string log_level = flags.log_level.empty() ? "info" : flags.log_level;
  set_up_log(log_level);
  const auto start = prepare_peer_start({flags.peers, unbracketed(flags.join.host), flags.join.port,
                                         flags.data, flags.store, flags.bind, flags.bind_peers,
                                         flags.bind_http, flags.probe_port, flags.environment});
  if (!start) {
    return report(start.error());
  }
  flags.node = start->node.value();
  flags.init = start->bootstraps;
  flags.bind = start->bind;
  flags.peer_start = *start;
  const int exit_code = run_server(flags, nullptr);
  if (exit_code != kFailed) {
    return exit_code;
  }
  set_up_log(log_level);  // the failure may have shut it down
  const auto checked = start->set_aside_if_dropped(flags.data);
  return checked ? exit_code : report(checked.error());
}

void prepare_process() {
  std::signal(SIGHUP, SIG_IGN);   // until the event loop handles it
  std::signal(SIGPIPE, SIG_IGN);  // the reader of the log may exit
  // Until the event loop handles these. Every step of a start may be interrupted, and process 1 of
  // a container has no default handlers.
  for (const int number : {SIGTERM, SIGINT}) {
    std::signal(number, [](int) {
      QueuedLog::drain();
      ::_exit(kOk);
    });
  }
  // If a standard stream is closed, a data file would get its descriptor, and the log's lines.
  for (int stream = STDIN_FILENO; stream <= STDERR_FILENO; ++stream) {
    if (::fcntl(stream, F_GETFD) < 0) {
      ::open("/dev/null", O_RDWR);
    }
  }
  QueuedLog::of_process();  // from here on, no message waits for the reader of stderr
  // Before the store opens, which sizes its cache of open tables by the limit.
  net::DescriptorLimit::raise_for(net::ServerOptions().max_clients);
}

int start_server(const ServerFlags& flags) {
  prepare_process();
  if (const auto current = check_not_superseded(flags.data); !current) {
    return complain(kFailed, current.error().detail);
  }
  if (const auto usable = use_server_credentials(flags.environment, flags.config); !usable) {
    return report(usable.error());
  }
  if (!flags.peers.list.empty()) {
    return run_with_peers(flags);
  }
  if (flags.join.target.empty()) {
    for (const auto& [name, given] : {std::pair{"host", !flags.join.host.empty()},
                                      std::pair{"port", flags.join.port.has_value()}}) {
      if (flags.environment.find(name)) {
        complain(kOk, fmt::format("warning: {} is ignored without --join or --peers",
                                  variable_name(name)));
      } else if (given) {
        return complain(kBadInput, fmt::format("--{} requires --join or --peers", name));
      }
    }
    if (flags.links_start) {
      return run_server(flags, nullptr);
    }
    if (flags.node == 0 && flags.config.empty()) {
      return complain(kBadInput,
                      "name the cluster with --peers LIST, --join HOST:PORT, or --config FILE and "
                      "--node ID (try `kvorum server --help`)");
    }
    return flags.node == 0 || flags.config.empty()
               ? complain(kBadInput, fmt::format("--{} is required (try `kvorum server --help`)",
                                                 flags.node == 0 ? "node" : "config"))
               : run_server(flags, nullptr);
  }
  Joiner joiner(flags.join, NodeId(flags.node), flags.data,
                flags.bind_peers.empty() ? flags.bind : flags.bind_peers, flags.environment);
  return run_server(flags, &joiner);
}

}  // namespace

void add_server_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<ServerFlags>();
  auto* server = app.add_subcommand("server", "Run one node");
  add_server_flags(server, *flags);
  server->callback([flags, &exit_code] {
    complete_server_flags(*flags);
    exit_code = start_server(*flags);
    QueuedLog::drain();
  });
}

}  // namespace kvorum::app
