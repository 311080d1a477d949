#include "app/common/admin/health_query.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <tuple>

#include "app/common/admin/admin.h"
#include "app/common/config/config.h"
#include "client/endpoint.h"
#include "health/health_text.h"
#include "health/other_views.h"
#include "health/problems.h"

namespace kvorum::app {
namespace {

constexpr Duration kHealthTimeout = 3s;
constexpr Duration kOtherViewTimeout = 1s;
constexpr Duration kAllViewsTimeout = 5s;

Result<status::Health> health_at(const client::Endpoint& endpoint, Duration timeout) {
  Admin admin(client::Options{{endpoint}, timeout, timeout});
  return admin.call({"INFO", "health"}).and_then([&](const wire::Reply& reply) {
    const auto health = status::decode_health(reply.text);
    return health ? Result<status::Health>(*health)
                  : fail(ErrorCode::kGeneric, "this is not the data port of kvorum 0.9.0 or later");
  });
}

// From outside the nodes' network, a member's address can lead to another cluster.
std::optional<status::Health> view_of(const status::NodeHealth& node, const std::string& cluster) {
  for (const auto& address : {node.announced.value_or(""), node.address}) {
    if (address.empty()) {
      continue;
    }
    const auto view = parse_endpoint(address, 0, "address").and_then([](const auto& endpoint) {
      return health_at(endpoint, kOtherViewTimeout);
    });
    if (view && view->cluster == cluster && view->node == node.id) {
      return *view;
    }
  }
  return std::nullopt;
}

// Without available data, any other member may know better. Otherwise only those are asked that
// the report blames without having heard from them.
status::Health best_view(const status::Health& first) {
  const auto rank = [](const status::Health& view) {
    return std::tuple(view.available, view.partitions - view.unavailable_partitions);
  };
  const auto deadline = std::chrono::steady_clock::now() + kAllViewsTimeout;
  std::vector<status::Health> views{first};
  std::set<NodeId> asked{first.node};
  auto best = first;
  for (const bool seeks_data : {true, false}) {
    for (const auto& node : first.nodes) {
      const auto known = std::ranges::find(best.nodes, node.id, &status::NodeHealth::id);
      const bool is_needed =
          seeks_data ? !best.available : known != best.nodes.end() && lacks_view_of(best, *known);
      if (!is_needed || std::chrono::steady_clock::now() >= deadline ||
          !asked.insert(node.id).second) {
        continue;
      }
      if (const auto view = view_of(node, first.cluster)) {
        views.push_back(*view);
        best = rank(*view) > rank(best) ? *view : best;
      }
    }
  }
  add_other_views(views, best);
  return best;
}

status::Health with_directory(status::Health health, const std::string& data) {
  const auto config = load_config(data + "/cluster.toml");
  if (config && fmt::format("{:016x}", config->cluster.value()) == health.cluster) {
    status::name_cluster_directory(health, data);
  }
  return health;
}

}  // namespace

Result<status::Health> query_health(const std::vector<client::Endpoint>& endpoints,
                                    const std::string& data) {
  Error error{ErrorCode::kIo, "no node is running"};
  for (const auto& endpoint : endpoints) {
    const auto health = health_at(endpoint, kHealthTimeout);
    if (health) {
      return with_directory(best_view(*health), data.empty() ? "./kvorum-data" : data);
    }
    error = health.error();
    if (error.code != ErrorCode::kIo && error.code != ErrorCode::kBusy) {
      break;
    }
  }
  return std::unexpected(error);
}

}  // namespace kvorum::app
