#include "sim/invariants/zone_check.h"

#include <fmt/format.h>

#include <algorithm>

#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"

namespace kvorum::sim {
namespace {

constexpr int kWarningAttempts = 10;  // a restored cluster stores its zones first

std::map<std::string, std::size_t> count_by_zone(const Options& options,
                                                 const std::vector<NodeId>& nodes) {
  std::map<std::string, std::size_t> counts;
  for (const auto node : nodes) {
    ++counts[zone_of(options, node)];
  }
  return counts;
}

// Whether `count` of the nodes can be chosen so that no zone has half of them.
bool can_spread(const Options& options, const std::vector<NodeId>& nodes, std::size_t count) {
  std::size_t usable = 0;
  for (const auto& [zone, size] : count_by_zone(options, nodes)) {
    usable += std::min(size, (count - 1) / 2);
  }
  return usable >= count;
}

// Empty if there is none.
std::string find_crowded_zone(Cluster& cluster) {
  const auto& options = cluster.options();
  std::vector<NodeId> active;
  for (const auto& [id, server] : cluster.servers()) {
    server->in_service() ? active.push_back(id) : void();
  }
  std::string found;
  const auto check = [&](PartitionId id, const std::vector<NodeId>& nodes, bool has_fixed_size) {
    if (can_spread(options, active, has_fixed_size ? nodes.size() : 3) &&
        !can_spread(options, nodes, nodes.size())) {
      found = fmt::format("partition {} is on nodes {}", id.value(), join_nodes(nodes));
    }
  };
  for (const auto id : cluster.partitions()) {
    const auto leader = cluster.leader(id);
    if (!leader) {
      return fmt::format("partition {} has no leader", id.value());
    }
    // A policy can require a number of voters.
    check(id, cluster.servers().at(*leader)->node().group(id)->config().voters,
          cluster.placement(id) != nullptr || options.policy_ms > 0);
  }
  for (const auto& keyspace : cluster.table().keyspaces) {
    for (const auto id : partitions_of(keyspace)) {
      keyspace.leaderless() ? check(id, keyspace.replicas(id, active), true) : void();
    }
  }
  return found;
}

void check_zone_warning(Caller& caller) {
  auto& cluster = caller.cluster();
  const auto* main = cluster.table().find(KeyspaceId());
  const auto leader = cluster.leader(kMetaPartition);
  if (main == nullptr || !main->is_placed() || !leader) {
    return;
  }
  for (int attempt = 0; attempt < kWarningAttempts; ++attempt) {
    if (caller.await({*leader}, {"KV.STATUS"}).text.find("the loss of a zone") != Bytes::npos) {
      return;
    }
    caller.run_for(1s);
  }
  cluster.fail(Failure::kSafety, "too few zones are reported", "KV.STATUS has no note");
}

}  // namespace

void check_zones(Caller& caller) {
  auto& cluster = caller.cluster();
  if (cluster.options().zones > 0 &&
      !caller.run_until(10s, [&] { return find_crowded_zone(cluster).empty(); })) {
    cluster.fail(Failure::kSafety, "no zone holds half of a group", find_crowded_zone(cluster));
  }
  if (cluster.options().zones == 1 || cluster.options().zones == 2) {
    check_zone_warning(caller);
  }
}

}  // namespace kvorum::sim
