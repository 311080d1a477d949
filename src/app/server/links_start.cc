#include "app/server/links_start.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <utility>

#include "app/common/local_cluster/cluster_links.h"
#include "app/server/peer_plan.h"
#include "net/loop.h"
#include "node/node.h"

namespace kvorum::app {
namespace {

// Only what the file determines, and a placeholder for the cluster id.
std::string delay_file_settings(const ClusterConfig& config) {
  auto text = fmt::format(
      "cluster = \"1\"\ndatabases = {}\nelection_timeout_ms = {}\nheartbeat_ms = {}\n"
      "request_timeout_ms = {}\n",
      config.databases, config.election_timeout_ms, config.heartbeat_ms, config.request_timeout_ms);
  for (const auto& node : config.nodes) {
    text += format_node(node);
  }
  return text;
}

// As with --peers, only servers with the same settings get the same id, and so form a cluster. A
// data directory keeps the one that it has.
void choose_cluster_id(ClusterConfig& config) {
  PeerList peers;
  for (const auto& node : config.nodes) {
    peers.push_back({node.host, node.resp_port});
  }
  config.cluster = derive_cluster_id(peers, bootstrap_settings(config));
  config.cluster_is_automatic = true;
}

}  // namespace

void LinksStart::set_delays(node::Node& node) const {
  for (const auto& rule : delays) {
    if (const auto done = node.fault(rule, net::Loop::now()); !done) {  // the peer was removed
      spdlog::warn("--links: '{}' is not in force: {}", rule, done.error().detail);
    }
  }
}

Result<LinksStart> prepare_links_start(const ClusterLinks& links, NodeId self,
                                       const Environment& environment) {
  const auto path = links.path().empty() ? "the default servers" : links.path();
  auto config = links.new_config({}).and_then([&](const ClusterConfig& described) {
    return parse_config(delay_file_settings(described), path, environment);
  });
  if (!config) {
    return std::unexpected(std::move(config.error()));
  }
  if (config->find(self) == nullptr) {
    return fail(ErrorCode::kConfig,
                "the servers of {} are the nodes 1 to {}, even if the file counts from 0; name one "
                "with --node",
                path, config->nodes.size());
  }
  if (!environment.find("cluster")) {
    choose_cluster_id(*config);
  }
  auto delays = rules_from(self, links.rules(), *config);
  return LinksStart{self, std::move(*config), std::move(delays)};
}

}  // namespace kvorum::app
