#include "app/server/peer_plan.h"

#include <fmt/format.h>

#include <algorithm>

#include "access/password.h"
#include "base/parse.h"

namespace kvorum::app {
namespace {

std::string client_address(const MemberTable::Row& row) {
  return to_string(client::Endpoint{row.address.host, row.address.client_port});
}

// Of the node that answered; empty if it does not say.
std::string answering_address(const PeerReport& report) {
  if (const auto* empty = std::get_if<EmptyNode>(&report.answer)) {
    return empty->address;
  }
  const auto* running = std::get_if<RunningNode>(&report.answer);
  const auto* row = running == nullptr ? nullptr : running->table.find(running->table.node);
  return row == nullptr ? "" : client_address(*row);
}

// A stale name can lead into another cluster, whose members all have other names.
bool is_listed_cluster(const client::Endpoint& peer, const MemberTable& table) {
  return is_ip_address(peer.host) || std::ranges::any_of(table.members, [&](const auto& row) {
           return names_match(row.address.host, peer.host) ||
                  (row.id == table.node && is_ip_address(row.address.host));
         });
}

std::string empty_node_difference(const EmptyNode& self, const EmptyNode& other) {
  if (other.peers != self.peers) {
    return fmt::format("it has --peers {}, and this node {}", other.peers, self.peers);
  }
  if (!other.obstacle.empty()) {
    return "it " + other.obstacle;
  }
  const auto [ours, theirs] = std::ranges::mismatch(self.settings, other.settings);
  if (ours != self.settings.end() && theirs != other.settings.end()) {
    return fmt::format("it has {}, and this node {}", *theirs, *ours);
  }
  if (other.has_password != self.has_password) {
    return other.has_password ? "it has requirepass, and this node does not"
                              : "it has no requirepass, and this node does";
  }
  return other.cluster == self.cluster ? "" : "it has another `cluster` setting than this node";
}

// Why the peer keeps this node from bootstrapping; empty if it does not.
std::string bootstrap_objection(const EmptyNode& self, const PeerReport& report) {
  const auto listed = to_string(report.peer);
  const bool is_own = listed == self.address;
  if (const auto* error = std::get_if<Error>(&report.answer)) {
    // Behind NAT a node may not reach itself. The others check that they do.
    return is_own && error->code == ErrorCode::kIo ? "" : error->detail;
  }
  const auto* empty = std::get_if<EmptyNode>(&report.answer);
  const auto answered = answering_address(report);
  if (empty != nullptr && empty->process == self.process) {
    return is_own ? "" : "that address leads to this node; check DNS and --host";
  }
  if (answered.empty()) {
    return "the node there has not found itself in --peers; give it --host";
  }
  if (answered != listed) {
    return fmt::format("the node there is {}; check DNS and its --host", answered);
  }
  if (is_own) {
    return "another node runs under this node's name";
  }
  if (empty != nullptr) {
    return empty_node_difference(self, *empty);
  }
  const auto& running = std::get<RunningNode>(report.answer);
  std::string founders;
  for (const auto& row : running.table.members) {
    founders += (founders.empty() ? "" : ",") + client_address(row);
  }
  if (founders != self.peers) {
    return fmt::format("it is bootstrapping a cluster of {}", founders);
  }
  return running.settings.cluster == self.cluster ? "" : "it is bootstrapping with other settings";
}

NodeConfig describe_founder(const EmptyNode& self, const PeerReport& report, NodeId id) {
  NodeConfig node{.id = id, .host = report.peer.host, .resp_port = report.peer.port};
  const auto* empty =
      to_string(report.peer) == self.address ? &self : std::get_if<EmptyNode>(&report.answer);
  if (empty != nullptr) {
    node.peer_port = empty->peer_port;
    node.http_port = empty->http_port;
    return node;
  }
  const auto& table = std::get<RunningNode>(report.answer).table;
  node.peer_port = table.find(table.node)->address.peer_port;
  // Only the console needs it, so a guess is enough.
  const int http_port = self.http_port + node.peer_port - self.peer_port;
  const bool usable = self.http_port != 0 && http_port > 0 && http_port <= UINT16_MAX;
  node.http_port = static_cast<std::uint16_t>(usable ? http_port : 0);
  return node;
}

PeerPlan wait_because(std::string reason) { return {.reason = std::move(reason)}; }

// Nothing: no peer has a cluster.
std::optional<PeerPlan> plan_join(const EmptyNode& self, const std::vector<PeerReport>& reports) {
  PeerPlan plan{.action = PeerPlan::Action::kJoin};
  Formation formation;
  for (const auto& report : reports) {
    const auto* running = std::get_if<RunningNode>(&report.answer);
    if (running == nullptr || !running->table.formation ||
        !is_listed_cluster(report.peer, running->table)) {
      continue;
    }
    if (formation && formation != running->table.formation) {
      return wait_because(fmt::format("{} and {} belong to different clusters",
                                      to_string(plan.targets.front()), to_string(report.peer)));
    }
    formation = running->table.formation;
    plan.targets.push_back(report.peer);
  }
  if (plan.targets.empty()) {
    return std::nullopt;
  }
  // It must not join under its IP address if it is a member whose name does not resolve yet.
  for (const auto& report : reports) {
    if (self.address.empty() && !is_ip_address(report.peer.host) &&
        answering_address(report) != to_string(report.peer)) {
      return wait_because(
          fmt::format("cannot tell whether this node is {}; check DNS, or give --host",
                      to_string(report.peer)));
    }
  }
  return plan;
}

}  // namespace

std::vector<std::string> EmptyNode::encode() const {
  std::vector<std::string> pairs{"process",      std::to_string(process),
                                 "address",      address,
                                 "peer-port",    std::to_string(peer_port),
                                 "http-port",    std::to_string(http_port),
                                 "peers",        peers,
                                 "cluster",      std::to_string(cluster.value()),
                                 "has-password", has_password ? "1" : "0",
                                 "obstacle",     obstacle};
  for (const auto& setting : settings) {
    pairs.insert(pairs.end(), {"setting", setting});
  }
  return pairs;
}

std::optional<EmptyNode> EmptyNode::decode(const std::vector<std::string>& pairs) {
  const auto values_of = [&pairs](ByteView name) {
    std::vector<std::string> values;
    for (std::size_t i = 0; i + 1 < pairs.size(); i += 2) {
      if (pairs[i] == name) {
        values.push_back(pairs[i + 1]);
      }
    }
    return values;
  };
  bool is_valid = pairs.size() % 2 == 0;
  const auto text = [&](ByteView name) {
    const auto values = values_of(name);
    is_valid = is_valid && values.size() == 1;
    return is_valid ? values.front() : std::string();
  };
  const auto process = parse_number<std::uint64_t>(text("process"));
  const auto peer_port = parse_number<std::uint16_t>(text("peer-port"));
  const auto http_port = parse_number<std::uint16_t>(text("http-port"));
  const auto cluster = parse_number<std::uint64_t>(text("cluster"));
  if (!process || peer_port.value_or(0) == 0 || !http_port || !cluster) {
    return std::nullopt;
  }
  const EmptyNode node{*process,
                       text("address"),
                       *peer_port,
                       *http_port,
                       text("peers"),
                       ClusterId(*cluster),
                       text("has-password") == "1",
                       text("obstacle"),
                       values_of("setting")};
  return is_valid ? std::optional(node) : std::nullopt;
}

std::vector<std::string> bootstrap_settings(const ClusterConfig& config) {
  const auto& main = config.main;
  std::vector<std::string> settings{fmt::format("databases = {}", config.databases),
                                    fmt::format("max_value_bytes = {}", config.max_value_bytes),
                                    fmt::format("level = {}", config.level),
                                    fmt::format("partitions = {}", main.partitions)};
  if (main.leaderless()) {
    settings.insert(settings.end(), {fmt::format("n = {}", main.n), fmt::format("w = {}", main.w),
                                     fmt::format("r = {}", main.r),
                                     fmt::format("conflict = {}", to_string(main.conflict)),
                                     fmt::format("durability = {}", durability_word(main))});
  }
  if (main.local_conditions) {
    settings.emplace_back("conditions = local");
  }
  return settings;
}

ClusterId derive_cluster_id(const PeerList& peers, const std::vector<std::string>& settings) {
  constexpr std::size_t kHexDigits = 16;
  const auto sha256 =
      access::hash_password(fmt::format("{}\n{}", peers_text(peers), fmt::join(settings, "\n")));
  return ClusterId(parse_number<std::uint64_t>(sha256.substr(0, kHexDigits), 16).value_or(0) | 1);
}

bool has_dropped(const PeerReport& report, ClusterId cluster, NodeId node) {
  const auto* running = std::get_if<RunningNode>(&report.answer);
  if (running == nullptr || running->settings.cluster != cluster || !running->table.formation) {
    return false;
  }
  const auto* row = running->table.find(node);
  return row == nullptr ? node < running->table.next_id : row->state == MemberState::kLost;
}

PeerPlan plan_peer_start(const EmptyNode& self, bool was_removed,
                         const std::vector<PeerReport>& reports) {
  const bool is_listed = std::ranges::any_of(
      reports, [&](const PeerReport& report) { return to_string(report.peer) == self.address; });
  if (was_removed && !is_listed) {
    return wait_because(
        "this node was removed from the cluster, and joins again only if --peers lists it");
  }
  if (auto join = plan_join(self, reports)) {
    return std::move(*join);
  }
  const auto obstacle = is_listed || !self.obstacle.empty() ? self.obstacle : "is not in --peers";
  std::vector<std::string> reasons;
  if (!obstacle.empty()) {
    reasons.push_back("no peer has a cluster to join, and this node " + obstacle);
  }
  for (const auto& report : reports) {
    // Differences do not matter to a node that only joins.
    const bool matters = obstacle.empty() || !std::holds_alternative<EmptyNode>(report.answer);
    if (const auto why = bootstrap_objection(self, report); matters && !why.empty()) {
      reasons.push_back(fmt::format("peer {}: {}", to_string(report.peer), why));
    }
  }
  if (!reasons.empty()) {
    return wait_because(fmt::format("{}", fmt::join(reasons, "; ")));
  }
  PeerPlan plan{.action = PeerPlan::Action::kBootstrap};
  NodeId id;
  for (const auto& report : reports) {
    id = id.next();
    plan.founders.push_back(describe_founder(self, report, id));
  }
  return plan;
}

}  // namespace kvorum::app
