// kvorum cluster add and remove
#include <fmt/format.h>

#include <algorithm>

#include "app/common/admin/admin.h"
#include "app/common/config/trust.h"
#include "app/common/local_cluster/cluster_ops.h"
#include "app/common/local_cluster/cluster_run.h"
#include "app/common/local_cluster/cluster_zones.h"
#include "app/common/shell/shell_line.h"
#include "app/common/verbs.h"

namespace kvorum::app {
namespace {

// Connects to a running node other than `except`, if there is one.
Result<Admin> connect_to_cluster(const ClusterDir& dir, const ClusterConfig& config,
                                 NodeId except) {
  auto nodes = running(dir, config);
  if (nodes.empty()) {
    return fail(ErrorCode::kGeneric, "the cluster in {} is not running", dir.shown());
  }
  std::stable_partition(nodes.begin(), nodes.end(),
                        [except](const Member& one) { return one.config.id != except; });
  return Admin(endpoint_of(nodes.front().config));
}

// Its ports are as far from those of the last node as its id is.
Result<NodeConfig> next_node(const ClusterConfig& config, NodeId id) {
  const auto& last = config.nodes.back();
  const int distance = static_cast<int>(id.value()) - static_cast<int>(last.id.value());
  auto node = with_client_port(last, last.resp_port + distance);
  if (!node) {
    return fail(ErrorCode::kGeneric, "there is no room for another node's ports below 65536");
  }
  node->id = id;
  const auto is_taken = [&](std::uint16_t port) {
    const auto has_it = [port](const NodeConfig& other) {
      return std::ranges::count(other.all_ports(), port) > 0;
    };
    return !port_is_free(node->host, port) || std::ranges::any_of(config.nodes, has_it) ||
           std::ranges::count(node->all_ports(), port) > 1;
  };
  for (const auto& kind : kDiscoveryPorts) {
    auto& port = (*node).*kind.field;
    while (port != 0 && is_taken(port)) {
      ++port;
    }
  }
  const auto taken = taken_port(*node);
  return taken ? fail(ErrorCode::kGeneric, "{}", *taken) : Result<NodeConfig>(*node);
}

// The change may need a node that is down, so other commands must be able to start it.
Result<MemberTable> wait_unlocked(ClusterDir& dir, Admin& admin, NodeId id, bool gone) {
  dir.unlock();
  return admin.wait_until_settled(id, gone);
}

Result<void> add_node(ClusterDir& dir, const ClusterConfig& config, Admin& admin,
                      const std::optional<std::string>& zone) {
  const auto node = admin.members().and_then([&](const MemberTable& table) {
    return next_node(config, std::max(table.next_id, config.nodes.back().id.next()));
  });
  if (!node) {
    return std::unexpected(node.error());
  }
  const auto id = node->id;
  if (auto added = add_to_zone(dir, config, id, zone); !added) {
    return added;
  }
  auto started =
      dir.mark_formed(id).and_then([&](bool) { return dir.append_node(*node); }).and_then([&] {
        return start_node(dir, *node, to_string(admin.endpoint()));
      });
  if (!started) {
    if (const auto table = admin.members(); table && table->find(id) == nullptr) {
      static_cast<void>(dir.erase_nodes({id}));
    }
    return started;
  }
  return wait_unlocked(dir, admin, id, false).transform([&](const MemberTable&) {
    const auto zones = dir.zones();
    fmt::print("node {} has joined{}: redis-cli {}{}\n", id.value(),
               zones.contains(id) ? " zone " + zones.at(id) : "",
               address_flags(node->host, node->resp_port), tls_flags(ca_file_for_clients(config)));
  });
}

Result<void> remove_node(ClusterDir& dir, Admin& admin, NodeId id, bool force, bool ignore_zones) {
  return admin.remove(id, force, ignore_zones)
      .and_then([&] { return wait_unlocked(dir, admin, id, true); })
      .and_then([&](const MemberTable&) { return dir.relock(); })
      .and_then([&] {
        if (auto process = dir.find(id)) {
          std::vector<Member> stopping;
          stopping.push_back({NodeConfig{.id = id}, std::move(*process)});
          stop_all(stopping);
        }
        return dir.erase_nodes({id});
      })
      .transform([&] {
        fmt::print("node {} is removed; its data directory {} is no longer needed\n", id.value(),
                   dir.data_path(id));
      });
}

}  // namespace

int cluster_add(const std::string& data, const std::optional<std::string>& zone) {
  ClusterDir dir(data);
  hold_signals();
  const auto added = open_for_change(dir).and_then([&](const ClusterConfig& config) {
    return connect_to_cluster(dir, config, NodeId()).and_then([&](Admin admin) {
      return add_node(dir, config, admin, zone);
    });
  });
  return added ? kOk : report(added.error());
}

int cluster_remove(const std::string& data, const std::string& word, bool force,
                   bool ignore_zones) {
  ClusterDir dir(data);
  const auto removed = open_node(dir, word).and_then([&](const NodeConfig& node) {
    return dir.config()
        .and_then(
            [&](const ClusterConfig& config) { return connect_to_cluster(dir, config, node.id); })
        .and_then(
            [&](Admin admin) { return remove_node(dir, admin, node.id, force, ignore_zones); });
  });
  return removed ? kOk : report(removed.error());
}

}  // namespace kvorum::app
