// kvorum cluster stop, kill and restart
#include "app/common/local_cluster/cluster_ops.h"

#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <iterator>
#include <utility>

#include "app/common/admin/admin.h"
#include "app/common/config/trust.h"
#include "app/common/local_cluster/cluster_links.h"
#include "app/common/local_cluster/cluster_run.h"
#include "app/common/shell/shell_line.h"
#include "app/common/verbs.h"
#include "base/parse.h"
#include "node/base/cluster/forming.h"

namespace kvorum::app {
namespace {

// The node that leads in the highest term: an older leader may not know yet that it is none.
Result<NodeId> find_leader(const ClusterDir& dir, const ClusterConfig& config) {
  std::uint64_t highest = 0;
  std::optional<NodeId> leader;
  for (const auto& node : config.nodes) {
    const auto status = dir.find(node.id) ? ask_status(node) : fail(ErrorCode::kGeneric, "down");
    if (!status || status->node.role != "leader") {
      continue;
    }
    if (!leader || status->node.term > highest) {
      highest = status->node.term;
      leader = node.id;
    }
  }
  if (!leader) {
    return fail(ErrorCode::kGeneric, "there is no leader at the moment");
  }
  return *leader;
}

// As open_node(), or all nodes of a zone.
Result<std::vector<NodeConfig>> open_nodes(ClusterDir& dir, const std::string& word) {
  auto zones = dir.zones();
  if (zones.empty() || word == "leader" || parse_number<std::uint32_t>(word)) {
    return open_node(dir, word).transform([](const NodeConfig& node) { return std::vector{node}; });
  }
  return open_for_change(dir).and_then([&](ClusterConfig config) {
    std::erase_if(zones, [&](const auto& entry) { return config.find(entry.first) == nullptr; });
    return nodes_in_zone(zones, word).transform([&](const std::vector<NodeId>& ids) {
      std::erase_if(config.nodes, [&](const NodeConfig& node) { return !has_node(ids, node.id); });
      return config.nodes;
    });
  });
}

Result<void> restart_node(const ClusterDir& dir, const NodeConfig& node) {
  const auto id = node.id.value();
  if (const auto process = dir.find(node.id)) {
    process->signal(SIGTERM);
    if (!process->wait(kStopPatience)) {
      return fail(ErrorCode::kTimeout,
                  "node {} did not stop in time; try: {} cluster kill {} --hard{}", id,
                  program_word(), id, data_flag(dir.shown()));
    }
  }
  hold_signals();
  return start_node(dir, node, {})
      .and_then([&] { return dir.config(); })
      .and_then([&](const ClusterConfig& config) { return apply_delays(dir, config, node); });
}

}  // namespace

Result<ClusterConfig> open_for_change(ClusterDir& dir) {
  auto config = dir.config();
  if (!config) {
    return config;
  }
  if (auto locked = dir.lock(false); !locked) {
    return std::unexpected(std::move(locked.error()));
  }
  return config;
}

Result<NodeConfig> open_node(ClusterDir& dir, const std::string& word) {
  const auto config = open_for_change(dir);
  if (!config) {
    return std::unexpected(config.error());
  }
  const auto number = parse_number<std::uint32_t>(word);
  auto id = number ? Result<NodeId>(NodeId(*number)) : NodeId(0);
  if (word == "leader") {
    id = find_leader(dir, *config);
  }
  if (!id) {
    return std::unexpected(std::move(id.error()));
  }
  const auto* node = config->find(*id);
  if (node == nullptr) {
    std::vector<NodeId> ids;
    std::ranges::transform(config->nodes, std::back_inserter(ids), &NodeConfig::id);
    return fail(ErrorCode::kConfig,
                "there is no node {}; the cluster has {}, and `leader` selects the current leader",
                word, node::name_nodes(ids));
  }
  return *node;
}

int cluster_stop(const std::string& data) {
  ClusterDir dir(data);
  const auto config = open_for_change(dir);
  if (!config) {
    return report(config.error());
  }
  const auto members = running(dir, *config);
  stop_all(members);
  if (members.empty()) {
    fmt::print("the cluster in {} was not running\n", dir.shown());
  } else {
    fmt::print("stopped {} node{}\n", members.size(), members.size() == 1 ? "" : "s");
  }
  return kOk;
}

int cluster_kill(const std::string& data, const std::string& word, bool hard) {
  ClusterDir dir(data);
  const auto nodes = open_nodes(dir, word);
  if (!nodes) {
    return report(nodes.error());
  }
  std::vector<Member> stopping;
  for (const auto& node : *nodes) {
    if (auto process = dir.find(node.id)) {
      process->signal(hard ? SIGKILL : SIGTERM);
      stopping.push_back({node, std::move(*process)});
    }
  }
  if (stopping.empty()) {
    return complain(kFailed, nodes->size() == 1
                                 ? fmt::format("node {} is not running", nodes->front().id.value())
                                 : fmt::format("no node of zone {} is running", word));
  }
  for (const auto& [node, process] : stopping) {
    if (!process.wait(kStopPatience)) {
      return complain(kFailed,
                      fmt::format("node {} did not stop in time; use --hard", node.id.value()));
    }
    fmt::print("node {} {}\n", node.id.value(), hard ? "killed" : "stopped");
  }
  return kOk;
}

int cluster_restart(const std::string& data, const std::string& word) {
  ClusterDir dir(data);
  const auto nodes = open_nodes(dir, word);
  if (!nodes) {
    return report(nodes.error());
  }
  const auto tls = tls_flags(dir.config().transform(ca_file_for_clients).value_or(""));
  for (const auto& node : *nodes) {
    if (const auto restarted = restart_node(dir, node); !restarted) {
      return complain(kFailed, restarted.error().detail);
    }
    fmt::print("node {} is running: redis-cli {}{}\n", node.id.value(),
               address_flags(node.host, node.resp_port), tls);
  }
  return kOk;
}

}  // namespace kvorum::app
