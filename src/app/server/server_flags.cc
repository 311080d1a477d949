#include "app/server/server_flags.h"

#include <fmt/format.h>

#include "app/common/address_flags.h"
#include "app/common/config/bootstrap_flags.h"
#include "app/common/local_cluster/cluster_links.h"
#include "app/common/unit_flags.h"
#include "app/server/course_start.h"
#include "app/server/cpu_share.h"
#include "app/server/flag_variables.h"
#include "base/parse.h"
#include "client/endpoint.h"

namespace kvorum::app {
namespace {

void add_io_threads_flag(CLI::App* server, std::optional<std::uint32_t>& threads) {
  server
      ->add_option("--io-threads", threads,
                   "Threads for client sockets and TLS, beside the one that executes commands; "
                   "overrides the configuration. Default: half of the available cores, at most 4, "
                   "and none with fewer than 4 cores")
      ->check(CLI::Range(0U, kMaxIoThreads));
}

void add_port_flag(CLI::App* server, const char* flag, const char* serves,
                   std::optional<std::uint16_t>& port) {
  server
      ->add_option(
          flag, port,
          fmt::format("Serve {} on this port; 0: none. Overrides the configuration", serves))
      ->check(CLI::Range(0U, 65535U));
}

void add_listener_flags(CLI::App* server, ServerFlags& flags) {
  server
      ->add_option("--probe-port", flags.probe_port,
                   "Also serve /healthz and /readyz, and nothing else, on this port, without TLS")
      ->check(CLI::Range(0U, 65535U));
  server->add_option(
      "--bind", flags.bind,
      "Address to listen on (default: the loopback address; with --join or --peers, --host)");
  server->add_option("--bind-peers", flags.bind_peers,
                     "Address to listen on for the other nodes (default: that of --bind)");
  server->add_option("--bind-http", flags.bind_http,
                     "Address to listen on for HTTP (default: that of --bind)");
  server
      ->add_option("--announce", flags.announce,
                   "HOST[:PORT][,sentinel=PORT][,redis-cluster=PORT][,http=PORT]: where clients "
                   "reach this node, behind NAT or published ports. The other ports shift with "
                   "PORT unless they are given")
      ->check(check_announcement);
  accept_bracketed_hosts(server, {"--host", "--bind", "--bind-peers", "--bind-http"});
  server->add_option("--unix-socket", flags.unix_socket,
                     "Also serve Redis clients on this Unix socket");
  server->add_option("--plain-user", flags.plain_user,
                     "Serve memcached and three-byte clients as this user, without its password");
}

void add_join_flags(CLI::App* server, JoinFlags& flags) {
  auto* join = server->add_option(
      "--join", flags.target,
      "HOST:PORT of any member: join its cluster if the data directory is empty. Then --node and "
      "--config are optional");
  join->check([](const std::string& text) {
    const auto endpoint = parse_endpoint(text, client::Endpoint().port, "");
    return text.empty() || endpoint ? std::string()
                                    : endpoint.error().detail.substr(2);  // after ": "
  });
  server->add_option(
      "--host", flags.host,
      "With --join or --peers: the name or address at which the others reach this node "
      "(default: its entry in --peers, that of --bind, or the one from which it reaches the "
      "member)");
  server
      ->add_option("--port", flags.port,
                   "With --join or --peers: the port for Redis clients (default: its entry's, or "
                   "the member's). The other ports are shifted alike")
      ->check(CLI::Range(1U, 65535U));
}

void add_peer_flags(CLI::App* server, PeerFlags& flags) {
  auto* peers =
      server
          ->add_option("--peers", flags.list,
                       "HOST[:PORT],... of the nodes, the same on each. An empty node joins their "
                       "cluster, or bootstraps one if all of them are empty")
          ->excludes("--join", "--node", "--config", "--init");
  server->add_flag("--no-bootstrap", flags.no_bootstrap, "With --peers: never create a cluster")
      ->needs(peers);
}

// `kvorum server 1 eventual 2 2`. Each argument becomes the value of a flag. CLI11 processes
// options in the order of their definition, so these must come first.
CLI::Option* add_course_arguments(CLI::App* server, ServerFlags& flags) {
  const auto add = [server](const char* name, const char* flag, const char* description) {
    return server->add_option_function<std::string>(
        name,
        [server, flag](const std::string& word) { server->get_option(flag)->add_result(word); },
        description);
  };
  auto* id = add("ID", "--node",
                 "Run this course server of ./config.json, of ./config, or else of the default "
                 "servers on this machine (docs/getting-started/course-systems.md)");
  add("consistency", "--level", "Short for --level");
  add("w", "-W", "Short for -W");
  add("r", "-R", "Short for -R");
  // The error does not repeat the word, which may be a misplaced password.
  id->check([](const std::string& word) {
    return parse_number<std::uint32_t>(word) ? "" : "must be a number; other values need a flag";
  });
  return id->each([server, &flags](const std::string& word) {
    flags.course_id = parse_number<std::uint32_t>(word);
    if (auto* links = server->get_option("--links"); links->count() == 0) {
      links->add_result(find_server_file());
    }
  });
}

Result<LinksStart> find_links_start(ServerFlags& flags) {
  if (flags.course_id) {
    return prepare_course_start({*flags.course_id, flags.links, flags.links_unit, flags.data},
                                flags.environment);
  }
  return ClusterLinks::read(flags.links, flags.links_unit).and_then([&](const ClusterLinks& links) {
    return prepare_links_start(links, NodeId(flags.node), flags.environment);
  });
}

// ID and --links turn on --init and --faults, unless their variables turn them off.
void complete_links_flags(ServerFlags& flags) {
  flags.data = flags.data.empty() ? course_server_directory(flags.node) : flags.data;
  auto start = find_links_start(flags);
  if (!start) {
    throw CLI::ValidationError(start.error().detail);
  }
  flags.node = start->self.value();
  if (flags.course_id && flags.record.empty()) {
    flags.record = request_log_name(*flags.course_id);
  }
  flags.init = flags.init || !flags.environment.find("init");
  flags.faults = flags.faults || !flags.environment.find("faults");
  if (!flags.faults && !start->delays.empty()) {
    throw CLI::ValidationError(fmt::format(
        "the delays in {} are fault rules, which KVORUM_FAULTS turns off", flags.links));
  }
  flags.links_start = std::move(*start);
}

}  // namespace

void add_server_flags(CLI::App* server, ServerFlags& flags) {
  auto* id = add_course_arguments(server, flags);
  server->add_option(
      "--node", flags.node,
      "The node's id in the configuration, or its position in the delay file, from 1");
  server->add_option("--config", flags.config,
                     "cluster.toml; docs/cluster.example.toml explains it");
  auto* data = server
                   ->add_option("--data", flags.data,
                                "The data directory; created if it does not exist. With ID or "
                                "--links, the default is ./serverID")
                   ->required();
  auto* init = server->add_flag("--init", flags.init,
                                "Bootstrap a new cluster if the data directories of all nodes are "
                                "empty; otherwise no effect");
  server
      ->add_option("--without", flags.without,
                   "With --init: bootstrap without waiting for this lost node. May be repeated")
      ->needs(init);
  add_join_flags(server, flags.join);
  add_peer_flags(server, flags.peers);
  add_links_flags(server, flags.links, flags.links_unit)
      ->excludes("--config", "--join", "--peers")
      ->each([data](const std::string&) { data->required(false); });
  id->excludes("--config", "--join", "--peers");
  server
      ->add_option(
          "--zone", flags.zone,
          "The node's availability zone or rack. With three or more, replicas spread over them")
      ->check([](const std::string& name) -> std::string {
        return name.empty() || is_zone_name(name)
                   ? ""
                   : "a zone is a letter or digit followed by up to 62 letters, digits, - _ or .";
      });
  server->add_option("--store", flags.store, "rocks or mem; overrides the configuration")
      ->check(CLI::IsMember({"rocks", "mem"}));
  add_memory_budget(server, flags.memory_budget_bytes);
  add_io_threads_flag(server, flags.io_threads);
  server->add_flag("--faults", flags.faults, "Allow KV.FAULT");
  server->add_flag("--preview", flags.preview)->group("");  // docs/internals/cluster.md
  server->add_option("--record", flags.record)->group("");  // for `kvorum cluster start`
  server->add_option("--trace", flags.trace)->group("");    // for `kvorum run` alone
  for (std::size_t i = 0; i < kProtocolCount; ++i) {
    add_port_flag(server, kProtocols[i].flag, kProtocols[i].serves, flags.more_ports[i]);
  }
  for (std::size_t i = 0; i < kDiscoveryPorts.size(); ++i) {
    add_port_flag(server, kDiscoveryPorts[i].flag, kDiscoveryPorts[i].serves,
                  flags.discovery_ports[i]);
  }
  add_listener_flags(server, flags);
  server->add_option("--http-origin", flags.http_origins,
                     "Allow web pages of this origin, such as http://localhost:8080, to use the "
                     "key routes (CORS); * for all. May be repeated");
  server
      ->add_option("--log-level", flags.log_level,
                   "debug, info, warn or error; overrides the configuration")
      ->check(CLI::IsMember({"debug", "info", "warn", "error"}));
  server->add_flag("--verbose", flags.verbose,
                   "Log each request, replicated write, conflict and repair, with keys and values");
  server->footer(
      "Each flag, and each key of cluster.toml, is also an environment variable: KVORUM_DATA, "
      "KVORUM_MAX_VALUE_BYTES. A flag overrides its variable, which overrides the file.");
  add_flag_variables(server, flags.environment);
  add_main_flags(server, flags.main);  // their variables are those of the keys
}

void complete_server_flags(ServerFlags& flags) {
  if (flags.main.level == "session") {
    throw CLI::ValidationError(
        "--level session is a policy of the running cluster: use --level eventual, and then "
        "KV.KEYSPACE ALTER main level=session");
  }
  if (const auto& main = flags.main;
      !flags.join.target.empty() && (main.level || main.partitions || main.n || main.w || main.r ||
                                     main.conflict || main.durability || main.conditions)) {
    throw CLI::ValidationError(
        "--join excludes --level and the other settings of `main`, which the cluster already has");
  }
  override_main_settings(flags.main, flags.environment);
  if (flags.course_id || !flags.links.empty()) {
    complete_links_flags(flags);
  }
}

}  // namespace kvorum::app
