#include "node/members/replica_moves.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "base/mutant.h"
#include "model/partitions.h"
#include "node/members/member_plan.h"
#include "node/members/spread.h"
#include "node/members/zones.h"

namespace kvorum::node {
namespace {

std::vector<NodeId> nodes_except(std::vector<NodeId> nodes, const std::vector<NodeId>& others) {
  std::erase_if(nodes, [&](NodeId node) { return has_node(others, node); });
  return nodes;
}

// Why the node cannot receive the partition, or the rest of it. Empty if it can.
std::string receiving_obstacle(NodeId node, PartitionId id, bool has_begun,
                               const ClusterView& view) {
  const auto report = view.placement_reports.find(node);
  const auto group = view.groups.find(id);
  if (report == view.placement_reports.end()) {
    return fmt::format("node {} {}", node.value(),
                       has_node(view.up, node) ? "has not reported yet" : "is down");
  }
  if (!report->second.has_cluster_port) {
    return fmt::format("node {} has no Cluster port", node.value());
  }
  if (group == view.groups.end() || !has_node(view.up, group->second.leader)) {
    return fmt::format("partition {} has no leader", id.value());
  }
  // The partition may grow while it is copied.
  const auto needed = [has_begun](std::uint64_t bytes) {
    return has_begun ? 0 : bytes + bytes / 4;
  };
  const bool lacks_disk = report->second.disk_room <= needed(group->second.bytes);
  if (lacks_disk || report->second.key_room <= needed(group->second.key_bytes)) {
    return fmt::format("node {} has too little {} for partition {}", node.value(),
                       lacks_disk ? "disk space" : "memory", id.value());
  }
  return {};
}

// A partition that has lost a replica does not wait for the best node, if another can take it.
Placement::Sets planned_replicas(const Keyspace& keyspace, const MemberList& list,
                                 const ClusterView& view) {
  const auto& placement = keyspace.placement;
  const auto active = list.in_state(MemberState::kActive);
  auto able = active;
  for (const auto id : partitions_of(keyspace)) {
    const auto& set = placement.replicas[keyspace.ordinal(id)];
    if (!nodes_except(set, active).empty()) {
      std::erase_if(able, [&](NodeId node) {
        return !has_node(set, node) && !receiving_obstacle(node, id, false, view).empty();
      });
    }
  }
  auto domains = zones_of(list);
  for (const auto node : active) {
    domains.try_emplace(node, list.find(node)->address.host);
  }
  const auto spread = [&](const std::vector<NodeId>& full) {
    return spread_replicas(placement.replicas,
                           std::min<std::size_t>(placement.wanted_n, active.size()), active, full,
                           domains);
  };
  auto avoiding = spread(nodes_except(active, able));
  auto sets = avoiding ? std::move(*avoiding) : spread({}).value_or(placement.replicas);
  for (auto& set : sets) {
    std::ranges::sort(set);
  }
  return sets;
}

// Once a configuration with this number is committed, no leader follows an older placement.
bool is_move_complete(const Keyspace& keyspace, PartitionId id, const ClusterView& view) {
  const auto& placement = keyspace.placement;
  const auto i = keyspace.ordinal(id);
  const auto group = view.groups.find(id);
  if (group == view.groups.end() || group->second.config.placement != placement.number) {
    return false;
  }
  // A node that is down, or whose disk is full, cannot answer its writes.
  const auto is_drained = [&](NodeId node) {
    const auto report = view.placement_reports.find(node);
    return report == view.placement_reports.end() || report->second.disk_room == 0 ||
           (report->second.placement == placement.number &&
            std::ranges::count(report->second.unready, id) == 0);
  };
  return (group->second.config.voters == placement.replicas[i] || KVORUM_MUTANT(kEarlyDeletion)) &&
         std::ranges::all_of(nodes_except(placement.others[i], placement.replicas[i]), is_drained);
}

// Nodes that were arriving and still are wanted go on arriving.
void retarget(Placement& placement, std::size_t i, const std::vector<NodeId>& wanted) {
  auto earlier = placement.holders(i);
  std::erase_if(earlier, [&](NodeId node) {
    return placement.residence(i, node) == Residence::kArriving && has_node(wanted, node);
  });
  placement.others[i] = std::move(earlier);
  placement.replicas[i] = wanted;
}

// Each node receives one partition at a time. Those that have lost a replica come first.
void begin_replica_moves(Keyspace& keyspace, const Placement::Sets& plan, const MemberList& list,
                         const ClusterView& view) {
  auto& placement = keyspace.placement;
  const auto active = list.in_state(MemberState::kActive);
  std::set<NodeId> receiving;
  for (std::size_t i = 0; i < plan.size(); ++i) {
    for (const auto node : placement.replicas[i]) {
      // A move to a node that is being removed has to be planned again, and must not block that.
      if (placement.residence(i, node) == Residence::kArriving &&
          nodes_except(placement.replicas[i], active).empty()) {
        receiving.insert(node);
      }
    }
  }
  for (const bool is_urgent : {true, false}) {
    for (const auto id : partitions_of(keyspace)) {
      const auto i = keyspace.ordinal(id);
      const bool is_due = is_urgent ? !nodes_except(placement.replicas[i], active).empty()
                                    : !placement.is_moving(i);
      const auto receivers = nodes_except(plan[i], placement.holders(i));
      const auto can_receive = [&](NodeId node) {
        return !receiving.contains(node) && receiving_obstacle(node, id, false, view).empty();
      };
      if (is_due && plan[i] != placement.replicas[i] &&
          std::ranges::all_of(receivers, can_receive)) {
        retarget(placement, i, plan[i]);
        receiving.insert(receivers.begin(), receivers.end());
      }
    }
  }
}

}  // namespace

Result<void> set_replicas(KeyspaceTable& table, KeyspaceId id, std::size_t replicas,
                          const ClusterView& view) {
  auto& keyspace = *std::ranges::find(table.keyspaces, id, &Keyspace::id);
  auto& placement = keyspace.placement;
  const auto active = table.members.in_state(MemberState::kActive);
  if (placement.wanted_n == replicas) {
    return {};
  }
  if (is_changing(table)) {
    return fail(
        ErrorCode::kBusy,
        "one change at a time: nodes or replicas are still changing; run `kvorum members wait`");
  }
  if (replicas > active.size()) {
    return fail(ErrorCode::kGeneric, "replicas={}: the cluster has only {} nodes", replicas,
                active.size());
  }
  if (const auto down = nodes_except(active, nodes_except(view.up, view.voteless)); !down.empty()) {
    return fail(ErrorCode::kBusy, "changing replicas needs all nodes, and {} cannot vote now",
                name_nodes(down));
  }
  if (auto enough = check_zones(table.members, replicas); !enough) {
    return enough;
  }
  if (const auto level = level_beyond(keyspace, replicas)) {
    return fail(ErrorCode::kLevel,
                "keyspace '{}' has a policy with the level {}, which replicas={} cannot provide",
                keyspace.name, to_string(*level), replicas);
  }
  const bool is_first = !keyspace.is_placed();
  placement.wanted_n = static_cast<std::uint8_t>(replicas);
  placement.nodes.clear();
  if (is_first) {
    placement.number = 1;
    placement.phase = MovePhase::kCopy;
    placement.others = placement.replicas = Placement::Sets(keyspace.partitions, active);
    placement.replicas = planned_replicas(keyspace, table.members, view);
  }
  return {};
}

void advance_replica_moves(Keyspace& keyspace, const MemberList& list, const ClusterView& view) {
  auto& placement = keyspace.placement;
  placement.phase = MovePhase::kCopy;
  placement.others.resize(keyspace.partitions);
  for (const auto id : partitions_of(keyspace)) {
    if (is_move_complete(keyspace, id, view)) {
      placement.others[keyspace.ordinal(id)].clear();
    }
  }
  const auto before = placement.replicas;
  const auto plan = planned_replicas(keyspace, list, view);
  begin_replica_moves(keyspace, plan, list, view);
  placement.number += placement.replicas != before ? 1 : 0;
  placement.nodes =
      placement.replicas == plan ? list.in_state(MemberState::kActive) : std::vector<NodeId>();
  if (std::ranges::all_of(placement.others, std::ranges::empty)) {
    placement.phase = MovePhase::kStable;
    placement.others.clear();
    placement.complete = placement.number;
  }
}

// The surviving log of group 0 may lack the placement, or have one that no survivor had applied.
void recover_placement(Keyspace& keyspace, const RecoveryPlan& plan) {
  auto& placement = keyspace.placement;
  placement.wanted_n = std::max(placement.wanted_n, std::uint8_t{kMinPlacedReplicas});
  placement.replicas.resize(keyspace.partitions);
  placement.others.resize(keyspace.partitions);
  for (const auto id : partitions_of(keyspace)) {
    auto& wanted = placement.replicas[keyspace.ordinal(id)];
    auto holders = placement.others[keyspace.ordinal(id)] =
        plan.holders.contains(id) ? plan.holders.at(id) : plan.survivors;
    std::stable_partition(holders.begin(), holders.end(),
                          [&wanted](NodeId node) { return has_node(wanted, node); });
    holders.resize(std::min<std::size_t>(holders.size(), placement.wanted_n));
    std::ranges::sort(holders);
    wanted = std::move(holders);
  }
  placement.number = std::max(placement.number + 1, plan.placement);
  placement.phase = MovePhase::kCopy;
  placement.nodes.clear();
}

bool has_wanted_voters(const Keyspace& keyspace, const ClusterView& view) {
  const auto ids = partitions_of(keyspace);
  return std::all_of(ids.begin(), ids.end(), [&](PartitionId id) {
    return view.groups.contains(id) &&
           view.groups.at(id).config.voters == keyspace.placement.replicas[keyspace.ordinal(id)];
  });
}

ReplicaProgress replica_progress(const Keyspace& keyspace, const MemberList& list,
                                 const ClusterView& view) {
  const auto plan = planned_replicas(keyspace, list, view);
  ReplicaProgress progress;
  std::set<NodeId> receivers;
  for (const auto id : partitions_of(keyspace)) {
    const auto bytes = view.groups.contains(id) ? view.groups.at(id).bytes : 0;
    for (const auto node : plan[keyspace.ordinal(id)]) {
      const auto residence = keyspace.placement.residence(keyspace.ordinal(id), node);
      ++progress.total;
      progress.total_bytes += bytes;
      if (residence == Residence::kResident) {
        ++progress.done;
        progress.done_bytes += bytes;
        continue;
      }
      receivers.insert(node);
      if (const auto report = view.placement_reports.find(node);
          report != view.placement_reports.end() && report->second.arriving.contains(id)) {
        progress.done_bytes += std::min(bytes, report->second.arriving.at(id));
      }
      if (progress.obstacle.empty()) {
        progress.obstacle = receiving_obstacle(node, id, residence != Residence::kNone, view);
      }
    }
  }
  progress.receivers.assign(receivers.begin(), receivers.end());
  return progress;
}

}  // namespace kvorum::node
