// kvorum server: prepares the process, and finds the node's configuration and ports.
#include "net/server.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <spdlog/spdlog.h>
#include <sysexits.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "app/common/config/config.h"
#include "app/common/config/discovery_ports.h"
#include "app/common/config/trust.h"
#include "app/common/host/data_directory.h"
#include "app/common/host/memory_share.h"
#include "app/common/local_cluster/process.h"
#include "app/common/verbs.h"
#include "app/server/announce.h"
#include "app/server/cpu_share.h"
#include "app/server/fronts.h"
#include "app/server/joiner.h"
#include "app/server/memory_trimmer.h"
#include "app/server/peer_list.h"
#include "app/server/peer_start.h"
#include "app/server/protection.h"
#include "app/server/queued_log.h"
#include "app/server/serve.h"
#include "app/server/server_flags.h"
#include "base/address.h"
#include "client/endpoint.h"
#include "net/descriptor_limit.h"
#include "node/base/cluster/stored_settings.h"
#include "node/base/resources/memory_plan.h"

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
  return check_without(flags, config).transform([found] { return *found; });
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

// A store in memory never opens the directory, so the node cannot make this check.
Result<void> check_store_setting(const std::string& store, const std::string& data) {
  if (store != "mem" || !is_data_directory(data)) {
    return {};
  }
  return std::unexpected(node::refuse_changed_setting(
      "store", store, fmt::format("store = rocks, with data in {}", data)));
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
  if (const auto same = check_store_setting(config->store, flags.data); !same) {
    return complain(kFailed, same.error().detail);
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
    auto error = ended.error();
    if (flags.course_id && error.code == ErrorCode::kConfig && is_data_directory(flags.data)) {
      error.detail += fmt::format(
          ". To start over, stop all servers, and remove {} and the others' directories",
          flags.data);
    }
    return complain(exit_code_of_failed_start(error),
                    error.detail.empty() ? default_text(error.code) : error.detail);
  }
  return *ended == 0 ? kOk : kFailed;
}

int run_with_peers(ServerFlags flags) {
  const std::string log_level = flags.log_level.empty() ? "info" : flags.log_level;
  set_up_log(log_level);
  // Before the node asks its peers to admit it as an empty one.
  const auto store = flags.store.empty() ? flags.environment.find("store") : flags.store;
  if (const auto same = check_store_setting(store.value_or(""), flags.data); !same) {
    return complain(kFailed, same.error().detail);
  }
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
