#include "sim/lower_bound_check.h"

#include <fmt/format.h>

#include <optional>

#include "sim/cluster_request.h"

namespace kvorum::sim {
namespace {

struct LaggingRoute {
  NodeId origin;
  NodeId lagging;
  std::vector<NodeId> current;  // the other replicas
};

std::optional<LaggingRoute> choose_lagging_route(Cluster& cluster, PartitionId id) {
  const auto leader = cluster.leader(id);
  LaggingRoute route;
  for (const auto node : cluster.nodes_in_service()) {
    if (cluster.servers().at(node)->node().machine(id) == nullptr) {
      route.origin = node;
    } else if (!route.lagging && node != leader) {
      route.lagging = node;
    } else {
      route.current.push_back(node);
    }
  }
  return route.origin && route.lagging && route.current.size() > 1 ? std::optional(route)
                                                                   : std::nullopt;
}

void cut_off(Cluster& cluster, NodeId node, const std::vector<NodeId>& others) {
  for (const auto other : others) {
    FaultCommand rule;
    rule.verb = FaultCommand::Verb::kRule;
    rule.a = node;
    rule.b = other;
    cluster.fault(rule);
  }
}

wire::Reply await_on(Caller& caller, std::uint64_t conn, const Caller::Args& args) {
  constexpr Duration kReplyTime = 1s;
  std::optional<wire::Reply> reply;
  if (!caller.is_open(conn)) {
    return {};
  }
  caller.send(conn, args, kReplyTime, [&reply](const wire::Reply& got) { reply = got; });
  caller.run_until(2 * kReplyTime, [&reply] { return reply.has_value(); });
  if (!reply) {
    caller.close(conn);  // the run has failed
  }
  return reply.value_or(wire::Reply());
}

}  // namespace

void check_lower_bound(Caller& caller) {
  auto& cluster = caller.cluster();
  const auto* const main = cluster.table().find(KeyspaceId());
  if (main == nullptr || !main->is_placed() || main->partitions < 2) {
    return;
  }
  const auto tags = cluster_list_keys(main->partitions);
  const auto key = tags[0] + "bound";
  const Caller::Args read{"KV.AT", "bounded:30s", "GET", key};
  const auto route = choose_lagging_route(cluster, cluster.partition_of("main", key));
  if (!route) {
    return;
  }
  caller.insist({route->lagging}, {"SET", key, "old"});
  caller.insist({route->lagging}, read);  // it can now answer such reads by itself
  cut_off(cluster, route->lagging, route->current);
  const auto conn = caller.open(route->origin);
  if (await_on(caller, conn, {"SET", key, "new"}).text == "OK") {
    await_on(caller, conn, {"GET", tags[1]});
    cut_off(cluster, route->origin, route->current);
    if (await_on(caller, conn, read).text == "old") {
      cluster.fail(Failure::kSafety, "a connection never goes back in time",
                   fmt::format("through node {}, a bounded read at node {} misses its own write",
                               route->origin.value(), route->lagging.value()));
    }
  }
  caller.close(conn);
  FaultCommand heal;
  heal.verb = FaultCommand::Verb::kHeal;
  cluster.fault(heal);
}

}  // namespace kvorum::sim
