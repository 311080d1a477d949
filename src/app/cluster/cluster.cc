// The command line of `kvorum cluster`.
#include <CLI/CLI.hpp>
#include <memory>

#include "app/common/config/bootstrap_flags.h"
#include "app/common/config/config.h"
#include "app/common/local_cluster/cluster_ops.h"
#include "app/common/unit_flags.h"
#include "app/common/verbs.h"

namespace kvorum::app {
namespace {

struct ClusterFlags {
  StartOptions start;
  std::string data = "./kvorum-data";
  std::string node;
  std::optional<std::string> zone;
  bool json = false;
  bool hard = false;
  bool force = false;
  bool ignore_zones = false;
};

void add_data(CLI::App* verb, ClusterFlags& flags) {
  verb->add_option("--data", flags.data, "The cluster's directory")->capture_default_str();
}

void add_logging_flags(CLI::App* start, StartOptions& options) {
  start->add_flag("--verbose", options.verbose,
                  "Have the nodes log each request, replicated write, conflict and repair. Without "
                  "--detach, their logs also appear here");
  start->add_flag("--record", options.records,
                  "Have each node append its operations on strings to output_logID.txt in the "
                  "cluster's directory, for `kvorum check`");
}

void add_start(CLI::App* cluster, const std::shared_ptr<ClusterFlags>& flags, int& exit_code) {
  auto* start =
      cluster->add_subcommand("start", "Start the nodes; the first start bootstraps the cluster");
  auto& options = flags->start;
  add_data(start, *flags);
  start->add_option("--nodes", options.nodes, "Number of nodes (default 3, or -N if that is more)")
      ->check(CLI::Range(1u, kMaxNodes));
  // Bound directly, an empty list would count as no flag.
  start->add_option_function<std::string>(
      "--zones", [flags](const std::string& list) { flags->start.zones = list; },
      "Assign these zones to the nodes in turn, such as eu,us,ap");
  start
      ->add_option("--base-port", options.base_port,
                   "Node i serves Redis clients on this port + i - 1, peers 1000 above and HTTP "
                   "2000 above (default 7001)")
      ->check(CLI::Range(1u, 65535u));
  start
      ->add_option("--databases", options.databases,
                   "Number of ordered databases for SELECT (default 16). The leaderless keyspace "
                   "`fast` gets the next number")
      ->check(CLI::Range(1u, kMostDatabases));
  start->add_flag("--detach", options.detach,
                  "Return once the cluster serves requests, instead of running until Ctrl-C");
  add_logging_flags(start, options);
  start->add_option("--store", options.store, "rocks (on disk, the default) or mem (for trials)")
      ->check(CLI::IsMember({"rocks", "mem"}));
  add_memory_budget(start, options.memory_budget_bytes);
  start->add_option("--http-origin", options.http_origins,
                    "Allow web pages of this origin, such as http://localhost:8080, to use the key "
                    "routes (CORS); * for all. May be repeated");
  start->add_flag(
      "--requirepass", options.requirepass,
      "Require a password: KVORUM_PASSWORD, or the first line of the file KVORUM_PASSWORD_FILE. "
      "`cluster`, `cli`, `bench` and `run` read it from there too");
  for (std::size_t i = 0; i < kProtocolCount; ++i) {
    const auto& protocol = kProtocols[i];
    start->add_flag(
        protocol.flag, options.speaks[i],
        fmt::format("Serve {}, too, {} above the base port", protocol.serves, protocol.offset));
  }
  for (std::size_t i = 0; i < kDiscoveryPorts.size(); ++i) {
    const auto& kind = kDiscoveryPorts[i];
    start
        ->add_option(
            kind.flag, options.discovery_ports[i],
            fmt::format("Serve {} on the first free ports from this one (usually {}); 0: none",
                        kind.serves, kind.usual))
        ->check(CLI::Range(0u, 65535u));
  }
  add_main_flags(start, options.main);
  auto* level = start->get_option("--level");
  level->description(level->get_description() + ", as it is with session");
  add_links_flags(start, options.links, options.links_unit)
      ->excludes("--nodes")
      ->excludes("--base-port");
  start->callback([flags, &exit_code] {
    flags->start.data = flags->data;
    if (auto& main = flags->start.main; main.level == "session") {
      if (main.r.value_or(1) > 1) {
        throw CLI::ValidationError("--level session reads one replica, so -R must be 1");
      }
      main.level = "eventual";
      flags->start.session = true;
    }
    exit_code = cluster_start(flags->start);
  });
}

}  // namespace

void add_cluster_verb(CLI::App& app, int& exit_code) {
  auto* cluster =
      app.add_subcommand("cluster", "Run a cluster of server processes on this machine");
  cluster->require_subcommand(1);
  const auto flags = std::make_shared<ClusterFlags>();
  add_start(cluster, flags, exit_code);

  auto* stop = cluster->add_subcommand("stop", "Stop every node");
  add_data(stop, *flags);
  stop->callback([flags, &exit_code] { exit_code = cluster_stop(flags->data); });

  auto* status =
      cluster->add_subcommand("status", "Show every node: up or down, role, leader, term");
  add_data(status, *flags);
  status->add_flag("--json", flags->json, "Print one JSON object");
  status->callback([flags, &exit_code] { exit_code = cluster_status(flags->data, flags->json); });

  auto* add = cluster->add_subcommand("add", "Add a node, and wait until it has its data");
  add->add_option("--zone", flags->zone,
                  "One of the cluster's zones (default: the one with the fewest nodes)");
  add_data(add, *flags);
  add->callback([flags, &exit_code] { exit_code = cluster_add(flags->data, flags->zone); });

  auto* remove = cluster->add_subcommand("remove", "Move a node's data away, and remove it");
  remove->add_option("node", flags->node, "Its number, or `leader`")->required();
  remove->add_flag("--force", flags->force,
                   "Even if it is down, which loses the leaderless writes that it alone has");
  add_data(remove, *flags);
  remove->add_flag("--ignore-zones", flags->ignore_zones,
                   "Remove it even if one zone then holds a majority of some replicas");
  remove->callback([flags, &exit_code] {
    exit_code = cluster_remove(flags->data, flags->node, flags->force, flags->ignore_zones);
  });

  auto* kill = cluster->add_subcommand("kill", "Stop one node or zone");
  kill->add_option("node", flags->node, "Its number, `leader`, or a zone")->required();
  kill->add_flag("--hard", flags->hard, "Use SIGKILL, to imitate a crash");
  add_data(kill, *flags);
  kill->callback(
      [flags, &exit_code] { exit_code = cluster_kill(flags->data, flags->node, flags->hard); });

  auto* restart = cluster->add_subcommand("restart", "Restart one node or zone");
  restart->add_option("node", flags->node, "Its number, `leader`, or a zone")->required();
  add_data(restart, *flags);
  restart->callback([flags, &exit_code] { exit_code = cluster_restart(flags->data, flags->node); });
}

}  // namespace kvorum::app
