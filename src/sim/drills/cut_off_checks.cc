#include "sim/drills/cut_off_checks.h"

#include <fmt/format.h>

#include <optional>
#include <vector>

namespace kvorum::sim {
namespace {

struct LaggingRoute {
  NodeId origin;
  NodeId lagging;
  std::vector<NodeId> current;  // the other replicas
};

std::optional<LaggingRoute> choose_lagging_route(Cluster& cluster, const char* key) {
  const auto id = cluster.partition_of("main", key);
  if (cluster.placement(id) == nullptr) {
    return std::nullopt;
  }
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

void heal_all_links(Caller& caller) {
  constexpr Duration kReconnectionTime = 1s;
  FaultCommand heal;
  heal.verb = FaultCommand::Verb::kHeal;
  caller.cluster().fault(heal);
  caller.run_for(kReconnectionTime);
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
  const char* const key = "bound";
  const Caller::Args read{"KV.AT", "bounded:30s", "GET", key};
  const auto route = choose_lagging_route(cluster, key);
  if (!route) {
    return;
  }
  caller.insist({route->lagging}, {"SET", key, "old"});
  caller.insist({route->lagging}, read);  // it can now answer such reads by itself
  cut_off(cluster, route->lagging, route->current);
  const auto conn = caller.open(route->origin);
  if (await_on(caller, conn, {"SET", key, "new"}).text == "OK") {
    await_on(caller, conn, {"SCRIPT", "LOAD", "return 'bound'"});  // in group 0
    cut_off(cluster, route->origin, route->current);
    if (await_on(caller, conn, read).text == "old") {
      cluster.fail(Failure::kSafety, "a connection never goes back in time",
                   fmt::format("through node {}, a bounded read at node {} misses its own write",
                               route->origin.value(), route->lagging.value()));
    }
  }
  caller.close(conn);
  heal_all_links(caller);
}

void check_missed_invalidation(Caller& caller) {
  constexpr Duration kInvalidationTime = 2500ms;
  auto& cluster = caller.cluster();
  const char* const key = "cached";
  auto route = choose_lagging_route(cluster, key);
  if (!route) {
    return;
  }
  bool is_invalidated = false;
  const auto conn = caller.open(route->origin, [&](const wire::Reply&) { is_invalidated = true; });
  await_on(caller, conn, {"HELLO", "3"});
  if (await_on(caller, conn, {"CLIENT", "TRACKING", "ON"}).text == "OK" &&
      !await_on(caller, conn, {"GET", key}).is_error()) {
    route->current.push_back(route->lagging);
    cut_off(cluster, route->origin, route->current);
    const bool is_written = caller.await({route->lagging}, {"SET", key, "new"}).text == "OK";
    if (is_written && !caller.run_until(kInvalidationTime,
                                        [&] { return is_invalidated || !caller.is_open(conn); })) {
      cluster.fail(Failure::kSafety, "a node that misses writes invalidates its clients' caches",
                   fmt::format("node {} has sent no invalidation", route->origin.value()));
    }
    heal_all_links(caller);
  }
  caller.close(conn);
}

}  // namespace kvorum::sim
