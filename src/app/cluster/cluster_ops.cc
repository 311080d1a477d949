// kvorum cluster stop, status, kill and restart
#include "app/cluster/cluster_ops.h"

#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <iterator>
#include <utility>

#include "app/cli/shell_line.h"
#include "app/cluster/cluster_links.h"
#include "app/cluster/cluster_run.h"
#include "app/members/admin.h"
#include "app/verbs.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "node/cluster/forming.h"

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

void print_row(const NodeConfig& node, const std::optional<Process>& process) {
  const auto pid = process ? std::to_string(process->pid()) : "-";
  const auto status = process ? ask_status(node) : fail(ErrorCode::kGeneric, "down");
  const auto cell = [&](auto member) {
    return status ? fmt::to_string(status->node.*member) : "-";
  };
  fmt::print("{:<5} {:<7} {:>8} {:>6}  {:<10} {:>6} {:>8} {:>12}{}\n", node.id.value(),
             status    ? "up"
             : process ? "silent"
                       : "down",
             pid, node.resp_port, cell(&status::Node::role), cell(&status::Node::leader),
             cell(&status::Node::term), cell(&status::Node::applied),
             process && !status ? "  " + printable(status.error().detail) : "");
}

}  // namespace

Result<ClusterConfig> open_for_change(ClusterDir& dir) {
  auto config = dir.config();
  if (!config) {
    return config;
  }
  if (auto locked = dir.lock(false); !locked) {
    return tl::unexpected(std::move(locked.error()));
  }
  return config;
}

Result<NodeConfig> open_node(ClusterDir& dir, const std::string& word) {
  const auto config = open_for_change(dir);
  if (!config) {
    return tl::unexpected(config.error());
  }
  const auto number = parse_number<std::uint32_t>(word);
  auto id = number ? Result<NodeId>(NodeId(*number)) : NodeId(0);
  if (word == "leader") {
    id = find_leader(dir, *config);
  }
  if (!id) {
    return tl::unexpected(std::move(id.error()));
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

int cluster_status(const std::string& data) {
  const ClusterDir dir(data);
  const auto config = dir.config();
  if (!config) {
    return complain(kBadInput, config.error().detail);
  }
  fmt::print("cluster {:016x} in {}\n", config->cluster.value(), dir.shown());
  fmt::print("{:<5} {:<7} {:>8} {:>6}  {:<10} {:>6} {:>8} {:>12}\n", "node", "state", "pid", "port",
             "role", "leader", "term", "applied");
  for (const auto& node : config->nodes) {
    print_row(node, dir.find(node.id));
  }
  return kOk;
}

int cluster_kill(const std::string& data, const std::string& word, bool hard) {
  ClusterDir dir(data);
  const auto node = open_node(dir, word);
  if (!node) {
    return report(node.error());
  }
  const auto id = node->id;
  const auto process = dir.find(id);
  if (!process) {
    return complain(kFailed, fmt::format("node {} is not running", id.value()));
  }
  process->signal(hard ? SIGKILL : SIGTERM);
  if (!process->wait(kStopPatience)) {
    return complain(kFailed, fmt::format("node {} did not stop in time; use --hard", id.value()));
  }
  fmt::print("node {} {}\n", id.value(), hard ? "killed" : "stopped");
  return kOk;
}

int cluster_restart(const std::string& data, const std::string& word) {
  ClusterDir dir(data);
  const auto node = open_node(dir, word);
  if (!node) {
    return report(node.error());
  }
  const auto id = node->id;
  if (const auto process = dir.find(id)) {
    process->signal(SIGTERM);
    if (!process->wait(kStopPatience)) {
      return complain(kFailed,
                      fmt::format("node {} did not stop in time; try: {} cluster kill {} --hard{}",
                                  id.value(), program_word(), id.value(), data_flag(data)));
    }
  }
  hold_signals();
  if (const auto up = start_node(dir, *node, {}); !up) {
    return complain(kFailed, up.error().detail);
  }
  const auto delayed =
      dir.config().and_then([&](const auto& config) { return apply_delays(dir, config, *node); });
  if (!delayed) {
    return complain(kFailed, delayed.error().detail);
  }
  fmt::print("node {} is running: redis-cli {}\n", id.value(),
             address_flags(node->host, node->resp_port));
  return kOk;
}

}  // namespace kvorum::app
