#include "app/server/serve.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "app/common/config/trust.h"
#include "app/common/draw.h"
#include "app/common/host/archive_files.h"
#include "app/common/host/birth_file.h"
#include "app/common/host/data_directory.h"
#include "app/common/host/load_reporter.h"
#include "app/common/host/memory_share.h"
#include "app/server/configured_options.h"
#include "app/server/course_observer.h"
#include "app/server/open_files.h"
#include "app/server/process_figures.h"
#include "app/server/protection.h"
#include "app/server/queued_log.h"
#include "app/server/request_log.h"
#include "app/server/reserved_ports.h"
#include "app/server/server_shell.h"
#include "app/server/trace_file.h"
#include "base/address.h"
#include "kv/commands/dump/limits.h"
#include "net/loop.h"
#include "node/base/cluster/forming.h"
#include "node/base/cluster/membership.h"
#include "node/base/disk.h"
#include "node/base/version.h"
#include "node/node.h"
#include "store/store.h"
#include "trace/activity_log.h"

namespace kvorum::app {
namespace {

// The lines of --verbose appear at every log level.
trace::ActivityLog::Print activity_printer() {
  auto log = spdlog::default_logger()->clone(QueuedLog::kActivityLogger);
  log->set_level(std::min(log->level(), spdlog::level::info));
  return [log](node::LogLevel level, const std::string& line) {
    log->log(level == node::LogLevel::kDebug ? spdlog::level::debug : spdlog::level::info, line);
  };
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

// The store has the mark of a copy before the file that proves it is replaced.
Result<node::Identity> identify_directory(store::Store& store, const ServerFlags& flags,
                                          const ClusterConfig& config, NodeId self) {
  const bool is_on_disk = config.store != "mem";
  auto identity = node::identify(store, config.cluster, self, Incarnation(draw()),
                                 is_on_disk && is_copied_directory(flags.data));
  if (identity && is_on_disk) {
    if (const auto renewed = renew_birth_file(flags.data); !renewed) {
      spdlog::warn("{}; a copy of this directory may go unrecognized", renewed.error().detail);
    }
  }
  return identity;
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

void log_servers(const ServerFlags& flags, const ClusterConfig& config, bool is_new) {
  if (flags.course_id) {
    spdlog::info("server {} is node {} of {}, at level {}, with its data in {}", *flags.course_id,
                 flags.node, config.nodes.size(), config.level, flags.data);
  }
  if (flags.links.empty()) {
    spdlog::info("without ./config there are {} servers on the loopback address, ports {} to {}{}",
                 config.nodes.size(), config.nodes.front().resp_port, config.nodes.back().resp_port,
                 is_new ? "; a new cluster waits for all of them" : "");
  } else if (is_new) {
    spdlog::info("a new cluster waits for all {} servers of {}, so list only those that you start",
                 config.nodes.size(), flags.links);
  }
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
  if (flags.links_start) {
    log_servers(flags, config, options.boot == 1);
  }
}

// A server without its log of requests is still of use.
std::unique_ptr<RequestLog> open_request_log(const ServerFlags& flags, const store::Store& store) {
  if (flags.record.empty()) {
    return nullptr;
  }
  auto log = RequestLog::open(flags.record, node::read_formation(store).value_or(Formation()));
  if (!log) {
    spdlog::warn("{}; the requests are not recorded", log.error().detail);
    return nullptr;
  }
  return std::move(*log);
}

net::ServerOptions with_request_log(RequestLog* log, net::ServerOptions options) {
  if (log != nullptr) {
    options.observe_replies = std::bind_front(&RequestLog::observe_replies, log);
  }
  return options;
}

int run_node(net::Server& server, node::Node& node, store::Store& store, const ServerFlags& flags,
             const ClusterConfig& config) {
  if (flags.links_start) {
    flags.links_start->set_delays(node);
  }
  std::optional<ServerShell> shell;
  if (flags.course_id && ServerShell::has_terminal()) {
    const auto host = is_wildcard_host(flags.bind) ? client::Endpoint().host : flags.bind;
    shell.emplace(client::Endpoint{host, server.client_port()}, config.request_timeout_ms * 1ms);
  }
  node::Disk disk(store, [] { return net::Loop::now().mono; });
  return server.run(node, disk);
}

}  // namespace

Result<int> serve(const ServerFlags& flags, const ClusterConfig& config, NodeConfig& self,
                  const ClusterConfig& shared, Joiner* joiner) {
  ReservedPorts ports;
  if (auto reserved = has_data_to_load(flags, config) ? ports.reserve(flags, self) : Result<void>();
      !reserved) {
    return std::unexpected(std::move(reserved.error()));
  }
  auto reporter = report_loading(flags, config, self);
  auto store = joiner != nullptr       ? joiner->open(config, self, flags.bind_addresses())
               : flags.peer_start      ? flags.peer_start->open(flags.data, config)
               : config.store == "mem" ? store::open_mem()
                                       : open_data_directory(flags.data, config);
  if (!store) {
    return std::unexpected(std::move(store.error()));
  }
  warn_of_strangers(**store, config);
  const auto identity = identify_directory(**store, flags, config, self.id);
  if (!identity) {
    return std::unexpected(identity.error());
  }
  const auto raised = std::make_shared<RaisedSizes>();
  const auto announced = std::make_shared<AnnouncedAddresses>();
  const auto requests = open_request_log(flags, **store);
  auto server = net::Server::create(with_request_log(
      requests.get(), with_member_check(**store, server_options(flags, config, self, *identity,
                                                                raised, announced))));
  if (!server) {
    return std::unexpected(std::move(server.error()));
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
  ArchiveFiles archive(flags.data);
  options.write_archive = options.durable ? &archive : nullptr;
  const auto trace = TraceFile::open(flags.trace, self.id, config.main);
  if (!trace) {
    return std::unexpected(trace.error());
  }
  trace::ActivityLog activity(self.id, activity_printer());
  const node::Charge log_memory((*server)->memory().shared(), node::MemoryKind::kOutput,
                                flags.verbose ? QueuedLog::kMemoryBytes : 0);
  CourseObserver course(requests.get(), activity, flags.verbose);
  options.observer = *trace ? &(*trace)->observer() : flags.verbose ? &activity : nullptr;
  options.observer = flags.record.empty() ? options.observer : &course;
  auto node = node::Node::open(options, **store, **server, net::Loop::now());
  if (!node) {
    return std::unexpected(std::move(node.error()));
  }
  reporter.reset();
  ports.release();
  if (auto listening = (*server)->listen(); !listening) {
    return std::unexpected(std::move(listening.error()));
  }
  log_start(flags, config, self, options);
  return run_node(**server, **node, **store, flags, config);
}

}  // namespace kvorum::app
