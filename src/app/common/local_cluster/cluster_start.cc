// kvorum cluster start
#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include "access/password.h"
#include "access/users.h"
#include "app/common/admin/admin.h"
#include "app/common/config/trust.h"
#include "app/common/draw.h"
#include "app/common/kept_inputs.h"
#include "app/common/local_cluster/cluster_links.h"
#include "app/common/local_cluster/cluster_ops.h"
#include "app/common/local_cluster/cluster_run.h"
#include "app/common/local_cluster/cluster_zones.h"
#include "app/common/local_cluster/log_follower.h"
#include "app/common/shell/shell_line.h"
#include "app/common/verbs.h"
#include "base/address.h"
#include "client/login.h"
#include "front/http_origin.h"
#include "model/levels/level_table.h"
#include "text/counts.h"

namespace kvorum::app {
namespace {

constexpr std::uint32_t kDefaultNodes = 3;
constexpr std::uint32_t kDefaultBasePort = 7001;
constexpr std::uint32_t kPeerOffset = 1000;
constexpr std::uint32_t kHttpOffset = 2000;
constexpr Duration kWatchInterval = 500ms;
constexpr Duration kFollowInterval = 100ms;
constexpr Duration kPolicyRetryInterval = 100ms;

// The password that --requirepass asks for, as the configuration has it; empty: it does not.
Result<std::string> wanted_password(const StartOptions& options) {
  if (!options.requirepass) {
    return std::string();
  }
  const auto login = client::find_login();
  if (!login) {
    return std::unexpected(login.error());
  }
  if (!*login || (*login)->user != access::kDefaultUser) {
    return fail(ErrorCode::kConfig,
                "--requirepass is the password of the user 'default': set KVORUM_PASSWORD or "
                "KVORUM_PASSWORD_FILE, and not KVORUM_USER");
  }
  return access::hash_password((*login)->password);
}

Result<void> assign_discovery_ports(const DiscoveryPort& kind, std::uint16_t first,
                                    std::vector<NodeConfig>& nodes) {
  std::set<std::uint16_t> assigned;
  for (const auto& node : nodes) {
    const auto ports = node.all_ports();
    assigned.insert(ports.begin(), ports.end());
  }
  auto node = nodes.begin();
  for (auto port = first; port != 0 && node != nodes.end(); ++port) {
    if (!assigned.contains(port) && port_is_free(node->host, port)) {
      (*node++).*kind.field = port;
    }
  }
  if (first != 0 && node != nodes.end()) {
    return fail(ErrorCode::kConfig, "{} {}: too few free ports from that port upwards", kind.flag,
                first);
  }
  return {};
}

// Returns the configuration as the nodes will run it: they start without a discovery port that is
// in use.
ClusterConfig without_taken_discovery_ports(ClusterConfig config) {
  for (auto& node : config.nodes) {
    for (const auto& kind : kDiscoveryPorts) {
      if (auto& port = node.*kind.field; port != 0 && !port_is_free(node.host, port)) {
        complain(kOk, fmt::format("warning: port {} is in use, so node {} has no {} port", port,
                                  node.id.value(), kind.title));
        port = 0;
      }
    }
  }
  return config;
}

// Origins as browsers send them; those that none sends as they are.
std::vector<std::string> as_sent(std::vector<std::string> origins) {
  for (auto& origin : origins) {
    origin = front::parse_origin(origin).value_or(origin);
  }
  return origins;
}

Result<void> check_password(const StartOptions& options, const ClusterConfig& config,
                            const std::string& path) {
  const auto password = wanted_password(options);
  if (!password) {
    return std::unexpected(password.error());
  }
  return !options.requirepass || access::same_secret(*password, config.password)
             ? Result<void>()
             : fail(ErrorCode::kConfig,
                    "--requirepass: the existing cluster was created with another password, or "
                    "with none (see {}); ACL SETUSER default changes it",
                    path);
}

Result<void> check_has_ports(const StartOptions& options, const ClusterConfig& config,
                             const std::string& path) {
  for (std::size_t i = 0; i < kProtocolCount; ++i) {
    const auto& nodes = config.nodes;
    if (options.speaks[i] && std::any_of(nodes.begin(), nodes.end(), [i](const NodeConfig& node) {
          return node.more_ports[i] == 0;
        })) {
      return fail(
          ErrorCode::kConfig,
          "{} needs a port for each node: set them in {}, as docs/cluster.example.toml shows",
          kProtocols[i].flag, path);
    }
  }
  for (std::size_t i = 0; i < kDiscoveryPorts.size(); ++i) {
    const auto& kind = kDiscoveryPorts[i];
    if (options.discovery_ports[i] != 0 && config.nodes[0].*kind.field == 0) {
      return fail(ErrorCode::kConfig, "{}: the cluster exists; add {} to each node in {}",
                  kind.flag, kind.setting, path);
    }
  }
  return {};
}

std::string list_ids(const std::vector<Member>& members) {
  std::string out = members.size() == 1 ? "node " : "nodes ";
  for (std::size_t i = 0; i < members.size(); ++i) {
    out += fmt::format("{}{}", i == 0 ? "" : ", ", members[i].config.id.value());
  }
  return out;
}

// A new cluster accepts policies only once its nodes have agreed on their cluster version.
Result<void> set_session_policy(const NodeConfig& node) {
  Admin admin(endpoint_of(node));
  const auto deadline = std::chrono::steady_clock::now() + kAppearanceTimeout;
  for (;; std::this_thread::sleep_for(kPolicyRetryInterval)) {
    const auto altered = admin.call({"KV.KEYSPACE", "ALTER", "main", "level=session"});
    if (altered) {
      return {};
    }
    if (std::chrono::steady_clock::now() >= deadline) {
      return fail(ErrorCode::kGeneric, "--level session: {}", altered.error().detail);
    }
  }
}

Result<void> await_all_keyspaces(const ClusterDir& dir, const ClusterConfig& config,
                                 const std::vector<Member>& members) {
  const auto elections = 4 * std::chrono::milliseconds(config.election_timeout_ms);
  const auto deadline = std::chrono::steady_clock::now() + kStartPatience + elections;
  Result<void> serving;
  for (std::size_t i = 0; serving && i < members.size(); ++i) {
    serving = await(dir, members[i], Readiness::kServesAllKeyspaces, deadline);
  }
  return serving;
}

int report_unavailable_data(const ClusterDir& dir) {
  return complain(kFailed,
                  fmt::format("the nodes run, but some data is unavailable; see `{} status{}`",
                              program_word(), data_flag(dir.shown())));
}

void print_summary(const ClusterDir& dir, const ClusterConfig& config,
                   const StartOptions& options) {
  const auto first = address_flags(config.nodes[0].host, config.nodes[0].resp_port);
  const auto tls = tls_flags(ca_file_for_clients(config));
  const auto program = program_word();
  const auto data = data_flag(dir.shown());
  fmt::print("{} node{} of cluster {:016x} serve{}; data and logs in {}\n", config.nodes.size(),
             config.nodes.size() == 1 ? "" : "s", config.cluster.value(),
             config.nodes.size() == 1 ? "s" : "", dir.shown());
  const auto zones = dir.zones();
  for (const auto& node : config.nodes) {
    fmt::print("  node {}   redis-cli {}{}", node.id.value(),
               address_flags(node.host, node.resp_port), tls);
    if (zones.contains(node.id)) {
      fmt::print("   zone {}", zones.at(node.id));
    }
    for (std::size_t i = 0; i < kProtocolCount; ++i) {
      if (const auto port = node.more_ports[i]; port != 0) {
        fmt::print("   {} on port {}", kProtocols[i].title, port);
      }
    }
    if (node.sentinel_port != 0) {
      fmt::print("   Sentinel for '{}' on port {}", config.sentinel_name, node.sentinel_port);
    }
    if (node.redis_cluster_port != 0) {
      fmt::print("   Cluster on port {}", node.redis_cluster_port);
    }
    fmt::print("\n");
  }
  fmt::print("Try:    redis-cli {}{} set k v   or   {} cli {}{}\n", first, tls, program, first,
             data);
  if (!config.password.empty()) {
    fmt::print("Login:  REDISCLI_AUTH=PASSWORD redis-cli, or KVORUM_PASSWORD=PASSWORD kvorum\n");
  }
  if (const auto& node = config.nodes[0]; node.http_port != 0) {
    fmt::print("Console: {}://{}/console\n", tls.empty() ? "http" : "https",
               join_host_port(node.host, node.http_port));
  }
  fmt::print("Look:   {} cluster status{}\n", program, data);
  if (options.verbose && options.detach) {
    fmt::print("Watch:  tail -f {}/node*.log\n", shell_word(dir.shown()));
  }
  if (options.records) {
    fmt::print("Check:  {} check {}/{}\n", program, shell_word(dir.shown()),
               request_log_name(config.nodes[0].id.value()));
  }
  fmt::print("Stop:   {}{} cluster stop{}\n", options.detach ? "" : "Ctrl-C, or ", program, data);
  std::fflush(stdout);
}

// Until a signal asks us to stop, or no node is left. `logs` may be null.
int stay(const ClusterDir& dir, const ClusterConfig& config, std::vector<Member> members,
         LogFollower* logs) {
  while (true) {
    const int number = held_signal(logs != nullptr ? kFollowInterval : kWatchInterval);
    const auto current = dir.config().value_or(config);
    if (logs != nullptr) {
      logs->print_new_lines(current);
    }
    for (auto& member : members) {
      if (!member.process.wait(Duration(0))) {
        continue;
      }
      fmt::print("node {} exited: {}\n", member.config.id.value(),
                 dir.last_log_line(member.config.id));
      std::fflush(stdout);
    }
    std::erase_if(members, [](const Member& member) { return member.process.wait(Duration(0)); });
    auto now = running(dir, current);
    if (number != 0) {
      fmt::print("stopping {}\n", counted(now.size(), "node"));
      stop_all(now);
      return kOk;
    }
    if (now.empty()) {
      fmt::print("all nodes have exited\n");
      return kOk;
    }
    members = std::move(now);  // those that `cluster restart` and `cluster add` started, too
  }
}

struct StartPlan {
  ClusterConfig config;
  std::optional<std::string> delay_rules;  // empty: the saved ones stay
};

Result<StartPlan> plan_start(const StartOptions& options, const ClusterDir& dir) {
  const bool exists = dir.has_config();
  if (options.links.empty()) {
    return (exists ? dir.config() : new_config(options)).transform([](const ClusterConfig& config) {
      return StartPlan{config, std::nullopt};
    });
  }
  const auto links = check_keeps_inputs(delays_path(dir), {options.links}).and_then([&] {
    return ClusterLinks::read(options.links, options.links_unit);
  });
  if (!links) {
    return std::unexpected(links.error());
  }
  const auto config = exists ? dir.config() : links->new_config(options);
  if (!config) {
    return std::unexpected(config.error());
  }
  return links->check_fits(*config, dir.config_path()).transform([&] {
    return StartPlan{*config, links->rules()};
  });
}

Result<void> set_delays(const ClusterDir& dir, const StartPlan& plan) {
  auto done = plan.delay_rules ? save_delays(dir, *plan.delay_rules) : Result<void>();
  for (std::size_t i = 0; done && i < plan.config.nodes.size(); ++i) {
    done = apply_delays(dir, plan.config, plan.config.nodes[i]);
  }
  return done;
}

}  // namespace

Result<ClusterConfig> new_config(const StartOptions& options) {
  ClusterConfig config;
  const auto nodes = options.nodes.value_or(std::max(kDefaultNodes, options.main.n.value_or(0)));
  const auto base = options.base_port.value_or(kDefaultBasePort);
  auto offset = kHttpOffset;
  for (std::size_t i = 0; i < kProtocolCount; ++i) {
    offset = options.speaks[i] ? std::max(offset, kProtocols[i].offset) : offset;
  }
  const auto highest = base + nodes - 1 + offset;
  if (highest > 65535) {
    return fail(ErrorCode::kConfig,
                "--base-port {} leaves no room for {} nodes: the highest port "
                "would be {}",
                base, nodes, highest);
  }
  config.cluster = ClusterId(draw());
  config.databases = options.databases.value_or(config.databases);
  config.store = options.store.value_or(config.store);
  config.memory_budget_bytes = options.memory_budget_bytes;
  if (config.memory_budget_bytes.value_or(0) > 0 && config.store == "mem") {
    return fail(
        ErrorCode::kConfig,
        "--memory-budget needs --store rocks, because values above the budget are kept on disk");
  }
  config.level = options.main.level.value_or(config.level);
  config.http_origins = options.http_origins.value_or(config.http_origins);
  auto password = wanted_password(options);
  if (!password) {
    return std::unexpected(std::move(password.error()));
  }
  config.password = std::move(*password);
  auto main = describe_main(without_implied_quorums(options.main, nodes), nodes);
  if (!main) {
    return std::unexpected(std::move(main.error()));
  }
  config.main = std::move(*main);
  for (std::uint32_t i = 0; i < nodes; ++i) {
    const auto port = [first = base + i](std::uint32_t above) {
      return static_cast<std::uint16_t>(first + above);
    };
    auto& node = config.nodes.emplace_back(NodeConfig{.id = NodeId(i + 1),
                                                      .resp_port = port(0),
                                                      .peer_port = port(kPeerOffset),
                                                      .http_port = port(kHttpOffset)});
    for (std::size_t j = 0; j < kProtocolCount; ++j) {
      node.more_ports[j] = options.speaks[j] ? port(kProtocols[j].offset) : std::uint16_t{0};
    }
  }
  Result<void> assigned;
  for (std::size_t i = 0; assigned && i < kDiscoveryPorts.size(); ++i) {
    assigned = assign_discovery_ports(kDiscoveryPorts[i], options.discovery_ports[i], config.nodes);
  }
  return assigned.transform([&] { return config; });
}

template <class Wanted, class Actual>
Result<void> check_same(const char* flag, const std::optional<Wanted>& wanted, const Actual& is,
                        const std::string& path) {
  if (!wanted || *wanted == is) {
    return {};
  }
  return fail(ErrorCode::kConfig, "{} {} differs from the existing cluster ({}; see {})", flag,
              *wanted, is, path);
}

Result<void> check_unchanged(const StartOptions& options, const ClusterConfig& config,
                             const std::string& path) {
  const auto differs = [&](const char* flag, const auto& wanted, const auto& is) {
    return check_same(flag, wanted, is, path);
  };
  const auto same = differs("--nodes", options.nodes, config.nodes.size());
  const auto same_port = differs("--base-port", options.base_port,
                                 config.nodes[0].resp_port + 1 - config.nodes[0].id.value());
  const auto same_databases =  // 0.8.0 wrote no key for one database
      differs("--databases", options.databases,
              config.bootstrap_settings.contains("databases") ? config.databases : 1);
  const auto same_store = differs("--store", options.store, config.store);
  const auto same_budget = differs("--memory-budget", options.memory_budget_bytes,
                                   config.memory_budget_bytes.value_or(0));
  const auto same_level = differs("--level", options.main.level, config.level);
  const bool same_origins =
      !options.http_origins || as_sent(*options.http_origins) == as_sent(config.http_origins);
  if (!same_origins) {
    return fail(ErrorCode::kConfig, "--http-origin differs from the existing cluster (see {})",
                path);
  }
  if (auto same_password = check_password(options, config, path); !same_password) {
    return same_password;
  }
  for (const auto& check : {same, same_port, same_databases, same_store, same_budget, same_level}) {
    if (!check) {
      return check;
    }
  }
  if (auto ports = check_has_ports(options, config, path); !ports) {
    return ports;
  }
  auto wanted = without_implied_quorums(options.main, config.nodes.size());
  wanted.level = config.level;
  const auto possible = describe_main(wanted, config.nodes.size());
  if (!possible) {
    return std::unexpected(possible.error());
  }
  // In the stored spelling, so that interval:1s equals interval:1000ms.
  wanted.durability = wanted.durability ? std::optional(durability_word(*possible)) : std::nullopt;
  const auto& main = config.main;
  const auto same_partitions = differs("--partitions", wanted.partitions, main.partitions);
  const auto same_n = differs("-N", wanted.n, main.n);
  const auto same_w = differs("-W", wanted.w, main.w);
  const auto same_r = differs("-R", wanted.r, main.r);
  const auto same_conflict =
      differs("--conflict", wanted.conflict, std::string(to_string(main.conflict)));
  const auto same_conditions =
      differs("--conditions", wanted.conditions, std::string(conditions_word(main)));
  const auto same_durability = differs("--durability", wanted.durability, durability_word(main));
  for (const auto& check :
       {same_partitions, same_n, same_w, same_r, same_conflict, same_conditions, same_durability}) {
    if (!check) {
      return check;
    }
  }
  return {};
}

int cluster_start(const StartOptions& options) {
  ClusterDir dir(options.data);
  const bool exists = dir.has_config();
  const auto plan = plan_start(options, dir);
  const auto zones = plan.and_then(
      [&](const StartPlan& one) { return plan_zones(dir, one.config, options.zones); });
  if (!zones) {
    return complain(kBadInput, zones.error().detail);
  }
  const auto* config = &plan->config;
  if (exists) {
    if (const auto same = check_unchanged(options, *config, dir.config_path()); !same) {
      return complain(kBadInput, same.error().detail);
    }
    if (const auto up = running(dir, *config); !up.empty()) {
      return complain(kFailed, fmt::format("the cluster in {} is already running ({}); `kvorum "
                                           "cluster restart ID` starts a stopped node",
                                           dir.shown(), list_ids(up)));
    }
  }
  for (const auto& typed : config->http_origins) {
    if (const auto origin = front::parse_origin(typed); !origin) {
      complain(kOk, "warning: --http-origin: " + origin.error().detail);
    }
  }
  for (const auto& node : config->nodes) {
    if (const auto taken = taken_port(node)) {
      return complain(kFailed, *taken);
    }
  }
  const auto set_logging = [&] { return dir.set_logging(options.verbose, options.records); };
  if (const auto locked = dir.lock(true).and_then(set_logging); !locked) {
    return complain(kFailed, locked.error().detail);
  }
  if (!exists) {
    const auto written =
        dir.write_zones(*zones).and_then([&] { return dir.write_config(*config); });
    if (!written) {
      return complain(kFailed, written.error().detail);
    }
  }
  const auto served = without_taken_discovery_ports(*config);
  hold_signals();
  auto members = start_all(dir, *config, options.detach ? Orphan::kLives : Orphan::kStops);
  if (!members) {
    return complain(kFailed, members.error().detail);
  }
  auto prepared = options.session ? set_session_policy(members->front().config) : Result<void>();
  prepared = prepared && !exists ? await_zones(dir, *config) : prepared;
  const auto serving = prepared ? await_all_keyspaces(dir, *config, *members) : prepared;
  // After a timeout the nodes keep running, because the remedies for lost data need them.
  prepared = serving || serving.error().code == ErrorCode::kTimeout ? prepared : serving;
  prepared = prepared ? set_delays(dir, *plan) : prepared;
  if (!prepared) {
    stop_all(*members);
    return complain(kFailed, prepared.error().detail);
  }
  dir.unlock();
  if (std::error_code error; std::filesystem::exists(delays_path(dir), error)) {
    fmt::print("links between nodes are delayed as {} specifies\n",
               options.links.empty() ? delays_path(dir).string() : options.links);
  }
  LogFollower logs(dir, *config);
  print_summary(dir, served, options);
  const int exit_code = serving ? kOk : report_unavailable_data(dir);
  return options.detach
             ? exit_code
             : stay(dir, *config, std::move(*members), options.verbose ? &logs : nullptr);
}

}  // namespace kvorum::app
