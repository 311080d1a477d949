#include "node/control/planning/replica_plan.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/mutant.h"
#include "model/keyspaces/partitions.h"
#include "node/base/cluster/leader_zones.h"
#include "node/base/cluster/metadata.h"
#include "node/control/planning/replacement.h"
#include "node/control/planning/spread.h"

namespace kvorum::node {
namespace {

// Added to each size, so that empty partitions spread by their count.
constexpr std::uint64_t kEmptyPartitionWeight = std::uint64_t{64} << 10;
constexpr std::uint64_t kToleratedImbalancePercent = 10;

using ObstacleKind = status::MoveObstacle::Kind;

// What the receiver lacks for the partition, which may grow while it is copied.
ObstacleKind lacking_resource(const PlacementReport& receiver, const GroupReport& group) {
  const auto needed = [](std::uint64_t bytes) { return bytes + bytes / 4; };
  if (receiver.disk_room <= needed(group.bytes)) {
    return ObstacleKind::kDisk;
  }
  return receiver.key_room <= needed(group.key_bytes) ? ObstacleKind::kMemory : ObstacleKind::kNone;
}

class ReplicaPlanner {
 public:
  ReplicaPlanner(const KeyspaceTable& table, const ClusterView& view)
      : view_(view),
        active_(table.members.in_state(MemberState::kActive)),
        away_(away_members(table.members)),
        absent_(absent_members(table.members, view)),
        domains_(failure_domains(table.members)) {
    for (const auto* keyspace : placed_in(table)) {
      drafts_.push_back(
          {*keyspace, keyspace->placement.replicas, avoided_nodes(*keyspace, table.members),
           KVORUM_MUTANT(kNoHomeReplica) ? Nodes() : home_nodes(*keyspace, table.members),
           HostPreference(table.members, keyspace->placement.wanted_n)});
      update_loads(drafts_.back(), std::plus());
    }
  }

  ReplicaPlan run() {
    ReplicaPlan plan;
    const bool uses_sizes = drafts_.size() > 1;
    for (auto& draft : drafts_) {
      if (draft.keyspace.placement.nodes != active_) {
        spread(draft);
        if (!nodes_except(draft.avoided, away_).empty()) {
          plan.provisional.insert(draft.keyspace.id);
        }
      }
      for (const auto id : partitions_of(draft.keyspace)) {
        plan.awaits_sizes = plan.awaits_sizes || (uses_sizes && !view_.sizes.contains(id));
      }
    }
    while (uses_sizes && !plan.awaits_sizes && shift_one()) {
    }
    for (auto& draft : drafts_) {
      std::ranges::for_each(draft.sets, std::ranges::sort);
      plan.replicas[draft.keyspace.id] = std::move(draft.sets);
    }
    return plan;
  }

 private:
  using Nodes = std::vector<NodeId>;
  struct Draft {
    const Keyspace& keyspace;
    Placement::Sets sets;
    Nodes avoided;
    Nodes home;
    HostPreference hosts;

    bool keeps_home(const Nodes& set, NodeId from, NodeId to) const {
      return has_node(home, to) || !lacks_home(nodes_except(set, {from}), home);
    }
    auto count_on(NodeId node) const {
      return std::ranges::count_if(sets, [node](const Nodes& set) { return has_node(set, node); });
    }
  };

  std::uint64_t weight_of(PartitionId id) const {
    return kEmptyPartitionWeight + (view_.sizes.contains(id) ? view_.sizes.at(id) : 0);
  }

  template <class Operation>
  void update_loads(const Draft& draft, Operation operation) {
    for (const auto id : partitions_of(draft.keyspace)) {
      for (const auto node : draft.sets[draft.keyspace.ordinal(id)]) {
        loads_[node] = operation(loads_[node], weight_of(id));
      }
    }
  }

  // A partition that has lost a replica, or needs one at home, does not wait for the best node, if
  // another can take it.
  Nodes avoided_nodes(const Keyspace& keyspace, const MemberList& list) const {
    const auto home = home_nodes(keyspace, list);
    auto able = nodes_except(active_, away_);
    for (const auto id : partitions_of(keyspace)) {
      const auto& set = keyspace.placement.replicas[keyspace.ordinal(id)];
      if (!nodes_except(set, active_).empty()) {
        std::erase_if(able, [&](NodeId node) {
          return !has_node(set, node) && receiving_obstacle(node, id, false, view_).exists();
        });
      } else if (lacks_home(set, home)) {
        auto blocked = home;
        std::erase_if(blocked, [&](NodeId node) {
          return !receiving_obstacle(node, id, false, view_).exists();
        });
        able = blocked == home ? able : nodes_except(able, blocked);
      }
    }
    return nodes_except(active_, able);
  }

  void spread(Draft& draft) {
    const auto n = std::min<std::size_t>(draft.keyspace.placement.wanted_n, active_.size());
    update_loads(draft, std::minus());
    for (auto& set : draft.sets) {
      for (const auto node : absent_) {
        if (set.size() > n) {
          std::erase(set, node);
        }
      }
    }
    for (const auto& avoided : {draft.avoided, away_, absent_, Nodes()}) {
      if (auto sets = spread_replicas(draft.sets, n, active_, avoided, domains_, loads_, draft.home,
                                      draft.hosts)) {
        draft.sets = std::move(*sets);
        break;
      }
    }
    update_loads(draft, std::plus());
  }

  // Each shift lowers the sum of the squared loads, so their number is finite.
  bool shift_one() {
    auto nodes = nodes_except(active_, away_);
    std::ranges::stable_sort(nodes, {}, [this](NodeId node) { return loads_[node]; });
    for (auto from = nodes.rbegin(); from != nodes.rend(); ++from) {
      const auto limit = loads_[*from] / 100 * (100 - kToleratedImbalancePercent);
      for (const auto to : nodes) {
        if (loads_[to] < limit && shift(*from, to)) {
          return true;
        }
      }
    }
    return false;
  }

  // Moves the replica that brings the two loads closest. Each keyspace stays as evenly spread.
  bool shift(NodeId from, NodeId to) {
    const auto gap = loads_[from] - loads_[to];
    const auto gain = [gap](std::uint64_t weight) { return std::min(weight, gap - weight); };
    Nodes* best = nullptr;
    std::uint64_t best_weight = 0;
    for (auto& draft : drafts_) {
      if (draft.keyspace.placement.nodes == active_ || has_node(draft.avoided, to) ||
          draft.count_on(from) <= draft.count_on(to)) {
        continue;
      }
      for (const auto id : partitions_of(draft.keyspace)) {
        auto& set = draft.sets[draft.keyspace.ordinal(id)];
        const auto weight = weight_of(id);
        if (weight + weight / 4 < gap && gain(weight) > gain(best_weight) &&
            may_replace(set, from, to) && draft.keeps_home(set, from, to) && !lacks_room(to, id) &&
            !is_survivor(draft.keyspace, id, from) && draft.hosts.allows_move(set, from, to)) {
          best = &set;
          best_weight = weight;
        }
      }
    }
    if (best != nullptr) {
      std::ranges::replace(*best, from, to);
      loads_[from] -= best_weight;
      loads_[to] += best_weight;
    }
    return best != nullptr;
  }

  bool lacks_room(NodeId node, PartitionId id) const {
    return view_.placement_reports.contains(node) && view_.groups.contains(id) &&
           lacking_resource(view_.placement_reports.at(node), view_.groups.at(id)) !=
               ObstacleKind::kNone;
  }

  // A partition that has lost a replica keeps the others, or it would wait for more receivers.
  bool is_survivor(const Keyspace& keyspace, PartitionId id, NodeId node) const {
    const auto& set = keyspace.placement.replicas[keyspace.ordinal(id)];
    return has_node(set, node) && !nodes_except(set, active_).empty();
  }

  // The receiver's domain must keep a minority, or get no more replicas than the other one had.
  bool may_replace(const Nodes& set, NodeId from, NodeId to) const {
    const auto rest = nodes_except(set, {from});
    const auto beside = count_in_domain(domains_, rest, to);
    return has_node(set, from) && !has_node(set, to) &&
           (beside < domain_limit(set.size()) || beside <= count_in_domain(domains_, rest, from));
  }

  const ClusterView& view_;
  Nodes active_;
  Nodes away_;
  Nodes absent_;
  FailureDomains domains_;
  std::vector<Draft> drafts_;
  NodeLoads loads_;
};

}  // namespace

ReplicaPlan plan_replicas(const KeyspaceTable& table, const ClusterView& view) {
  return ReplicaPlanner(table, view).run();
}

FailureDomains failure_domains(const MemberList& list) {
  auto domains = replica_zones(list);
  for (const auto node : list.in_state(MemberState::kActive)) {
    domains.try_emplace(node, list.find(node)->address.host);
  }
  return domains;
}

std::vector<NodeId> nodes_except(std::vector<NodeId> nodes, const std::vector<NodeId>& others) {
  std::erase_if(nodes, [&](NodeId node) { return has_node(others, node); });
  return nodes;
}

status::MoveObstacle receiving_obstacle(NodeId node, PartitionId id, bool has_begun,
                                        const ClusterView& view) {
  const auto report = view.placement_reports.find(node);
  const auto group = view.groups.find(id);
  if (report == view.placement_reports.end()) {
    const bool is_up = has_node(view.up, node);
    return {is_up ? ObstacleKind::kNoReport : ObstacleKind::kNodeFailed,
            fmt::format("node {} {}", node.value(), is_up ? "has not reported yet" : "is down")};
  }
  if (has_node(view.health.silent, node)) {
    return {ObstacleKind::kNodeFailed,
            fmt::format("node {} does not answer, or its disk has stalled", node.value())};
  }
  if (group == view.groups.end() || !has_node(view.up, group->second.leader)) {
    return {ObstacleKind::kNoLeader, fmt::format("partition {} has no leader", id.value())};
  }
  const auto lack = lacking_resource(report->second, has_begun ? GroupReport() : group->second);
  if (lack != ObstacleKind::kNone) {
    return {lack, fmt::format("node {} has too little {} for partition {}", node.value(),
                              lack == ObstacleKind::kDisk ? "disk space" : "memory", id.value())};
  }
  return {};
}

}  // namespace kvorum::node
