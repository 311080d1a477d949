#include "app/common/local_cluster/cluster_zones.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <vector>

#include "app/common/admin/admin.h"
#include "app/common/local_cluster/cluster_run.h"
#include "base/words.h"

namespace kvorum::app {
namespace {

constexpr Duration kZonePollInterval = 50ms;
constexpr Duration kZoneTimeout = 90s;

bool has_settled_zones(const MemberTable& table) {
  return table.settled &&
         std::ranges::none_of(table.members, std::ranges::empty, &MemberTable::Row::zone);
}

}  // namespace

Result<NodeZones> plan_zones(const ClusterDir& dir, const ClusterConfig& config,
                             const std::optional<std::string>& list) {
  if (dir.has_config()) {
    auto zones = dir.zones();
    const auto existing = fmt::format("{}", fmt::join(zone_names(zones), ","));
    if (list && *list != existing) {
      return fail(ErrorCode::kConfig, "--zones {} differs from the existing cluster ({})", *list,
                  existing.empty() ? "no zones" : existing);
    }
    return zones;
  }
  if (!list) {
    return NodeZones();
  }
  std::vector<std::string> names(static_cast<std::size_t>(std::ranges::count(*list, ',')) + 1);
  ByteView rest = *list;
  std::ranges::generate(names, [&rest] { return take_until(rest, ','); });
  if (const auto valid = check_zone_list(names, config.nodes.size()); !valid) {
    return fail(ErrorCode::kConfig, "--zones: {}", valid.error().detail);
  }
  return assign_zones(names, config.nodes.size());
}

Result<void> add_to_zone(const ClusterDir& dir, const ClusterConfig& config, NodeId node,
                         const std::optional<std::string>& wanted) {
  auto zones = dir.zones();
  if (wanted) {
    if (const auto known = nodes_in_zone(zones, *wanted); !known) {
      return std::unexpected(known.error());
    }
  }
  if (zones.empty()) {
    return {};
  }
  const auto size_of = [&](const std::string& name) {
    return std::ranges::count_if(zones, [&](const auto& entry) {
      return entry.second == name && config.find(entry.first) != nullptr;
    });
  };
  const auto names = zone_names(zones);
  zones[node] = wanted.value_or(*std::ranges::min_element(names, {}, size_of));
  return dir.write_zones(zones);
}

Result<void> await_zones(const ClusterDir& dir, const ClusterConfig& config) {
  if (dir.zones().empty()) {
    return {};
  }
  const auto deadline = std::chrono::steady_clock::now() + kZoneTimeout;
  for (const auto& node : config.nodes) {
    Admin admin(endpoint_of(node));
    while (!admin.members().transform(has_settled_zones).value_or(false)) {
      if (held_signal(kZonePollInterval) != 0) {
        return fail(ErrorCode::kGeneric, "interrupted");
      }
      if (std::chrono::steady_clock::now() >= deadline) {
        return fail(ErrorCode::kTimeout, "the replicas have not spread over the zones yet; see {}",
                    dir.log_path(node.id));
      }
    }
  }
  return {};
}

}  // namespace kvorum::app
