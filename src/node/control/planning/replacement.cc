#include "node/control/planning/replacement.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <tuple>
#include <utility>

#include "base/mutant.h"
#include "health/quorum_rule.h"
#include "model/keyspaces/partitions.h"
#include "node/base/cluster/leader_zones.h"
#include "node/base/cluster/metadata.h"
#include "node/control/planning/replica_plan.h"
#include "node/control/planning/spread.h"

namespace kvorum::node {
namespace {

// A placed partition, or all the groups that share the cluster's voters.
struct HealedGroup {
  std::vector<NodeId> wanted;
  std::vector<std::vector<NodeId>> configurations;  // the current voters
  std::vector<NodeId> leaders;
};

HealedGroup partition_group(const Keyspace& keyspace, PartitionId id, const ClusterView& view) {
  HealedGroup group{keyspace.placement.replicas[keyspace.ordinal(id)], {}, {}};
  if (const auto report = view.groups.find(id); report != view.groups.end()) {
    group.configurations.push_back(report->second.config.voters);
    group.leaders.push_back(report->second.leader);
  }
  return group;
}

HealedGroup voters_group(const MemberList& list, const ClusterView& view) {
  return {list.voters(), view.configurations, view.common_leaders};
}

// 0 if no link between the node and a leader is among the `broken` ones.
NodeId unlinked_leader(const HealedGroup& group, NodeId node, const NodeLinks& broken) {
  const auto found = std::ranges::find_if(
      group.leaders, [&](NodeId leader) { return broken.contains(std::minmax(leader, node)); });
  return found == group.leaders.end() ? NodeId() : *found;
}

// The absent members, and replacements that cannot catch up because a leader does not reach them.
std::vector<NodeId> nodes_to_replace(const HealedGroup& group, const MemberList& list,
                                     const ClusterView& view) {
  if (view.health.replace_after == Duration()) {
    return {};
  }
  const auto absent =
      KVORUM_MUTANT(kHealReplacesReturned) ? away_members(list) : absent_members(list, view);
  const auto is_stranded = [&](NodeId node) {
    return unlinked_leader(group, node, view.health.long_broken_links) &&
           std::ranges::any_of(group.configurations, [&](const std::vector<NodeId>& voters) {
             return !has_node(voters, node) &&
                    nodes_except(voters, absent).size() < group.wanted.size();
           });
  };
  auto nodes = group.wanted;
  std::erase_if(nodes, [&](NodeId node) { return !has_node(absent, node) && !is_stranded(node); });
  return nodes;
}

class ReplacementSearch {
 public:
  using ObstacleOf = std::function<std::string(NodeId)>;

  ReplacementSearch(const HealedGroup& group, const MemberList& list, const ClusterView& view,
                    FailureDomains domains)
      : group_(group),
        list_(list),
        view_(view),
        active_(list.in_state(MemberState::kActive)),
        domains_(std::move(domains)),
        per_domain_(replicas_per_domain(domains_, active_, group.wanted.size())) {}

  // Replaces one of `failed` with the eligible node of the lowest rank.
  Replacement run(const std::vector<NodeId>& failed, const auto& rank,
                  const ObstacleOf& other_obstacle) const {
    auto candidates = nodes_except(active_, group_.wanted);
    if (candidates.empty()) {
      return {.obstacle = "there is no spare node"};
    }
    std::ranges::stable_sort(candidates, {}, rank);
    std::string obstacles;
    for (const auto to : candidates) {
      const auto from = std::ranges::find_if(failed, [&](NodeId node) { return fits(node, to); });
      if (from == failed.end()) {
        continue;
      }
      auto obstacle = health_obstacle(to);
      obstacle = obstacle.empty() ? other_obstacle(to) : obstacle;
      if (obstacle.empty()) {
        return {*from, to};
      }
      obstacles += (obstacles.empty() ? "" : ", ") + obstacle;
    }
    const auto rule =
        fmt::format("a {} may hold only {} of {}", replica_zones(list_).empty() ? "host" : "zone",
                    per_domain_, group_.wanted.size());
    return {.obstacle = obstacles.empty() ? "no spare node fits, because " + rule
                                          : "no spare node that fits can take over: " + obstacles};
  }

  // Whether a node can take over does not depend on the ranks, which are expensive.
  std::string predict_obstacle(const ObstacleOf& other_obstacle) const {
    const auto silent = silent_members(group_.wanted, list_, view_);
    return silent.empty() ? std::string() : run(silent, std::identity(), other_obstacle).obstacle;
  }

 private:
  bool fits(NodeId from, NodeId to) const {
    if (count_in_domain(domains_, {from}, to) > 0 || KVORUM_MUTANT(kHealAcrossZones)) {
      return true;
    }
    return count_in_domain(domains_, group_.wanted, to) < per_domain_ &&
           (!KVORUM_MUTANT(kHealInSameZone) || zones_of(list_).empty());
  }

  std::string health_obstacle(NodeId node) const {
    const auto& health = view_.health;
    if (list_.find(node)->away) {
      return fmt::format("node {} is away", node.value());
    }
    if (has_node(health.silent, node)) {
      return fmt::format("node {} is silent", node.value());
    }
    // The rest of its zone may be about to return too.
    if (has_node(health.just_returned, node)) {
      return fmt::format("node {} has only just returned", node.value());
    }
    if (has_node(view_.voteless, node)) {
      return fmt::format("node {} cannot vote yet", node.value());
    }
    if (const auto leader = unlinked_leader(group_, node, health.broken_links)) {
      return fmt::format("node {} has no link to the leader on node {}", node.value(),
                         leader.value());
    }
    return {};
  }

  const HealedGroup& group_;
  const MemberList& list_;
  const ClusterView& view_;
  std::vector<NodeId> active_;  // with the away members, or the zone rule would relax
  FailureDomains domains_;
  std::size_t per_domain_;
};

struct ReplicaLoad {
  std::size_t of_keyspace = 0;
  std::uint64_t bytes = 0;
  std::size_t replicas = 0;

  friend auto operator<=>(const ReplicaLoad&, const ReplicaLoad&) = default;
};

std::map<NodeId, ReplicaLoad> replica_loads(const KeyspaceTable& table, KeyspaceId healed,
                                            const ClusterView& view) {
  std::map<NodeId, ReplicaLoad> loads;
  for (const auto* keyspace : placed_in(table)) {
    for (const auto id : partitions_of(*keyspace)) {
      for (const auto node : keyspace->placement.replicas[keyspace->ordinal(id)]) {
        auto& load = loads[node];
        load.of_keyspace += keyspace->id == healed ? 1 : 0;
        load.bytes += view.sizes.contains(id) ? view.sizes.at(id) : 0;
        ++load.replicas;
      }
    }
  }
  return loads;
}

bool restores_home(const Keyspace& keyspace, const MemberList& list,
                   const std::vector<NodeId>& survivors, NodeId node) {
  const auto home = home_nodes(keyspace, list);
  return lacks_home(survivors, home) && has_node(home, node);
}

std::string voting_obstacle(NodeId node, const ClusterView& view) {
  const auto report = view.placement_reports.find(node);
  return report != view.placement_reports.end() && report->second.disk_room == 0
             ? fmt::format("node {} has too little disk space", node.value())
             : std::string();
}

}  // namespace

std::vector<NodeId> away_members(const MemberList& list) {
  std::vector<NodeId> nodes;
  for (const auto& member : list.members) {
    if (member.away && member.state == MemberState::kActive) {
      nodes.push_back(member.id);
    }
  }
  return nodes;
}

std::vector<NodeId> absent_members(const MemberList& list, const ClusterView& view) {
  auto nodes = away_members(list);
  std::erase_if(nodes, [&view](NodeId node) { return !has_node(view.health.silent, node); });
  return nodes;
}

std::vector<NodeId> silent_members(std::vector<NodeId> nodes, const MemberList& list,
                                   const ClusterView& view) {
  const auto active = list.in_state(MemberState::kActive);
  std::erase_if(nodes, [&](NodeId node) {
    return !has_node(active, node) || !has_node(view.health.silent, node);
  });
  return nodes;
}

bool has_working_majority(PartitionId id, const ClusterView& view) {
  const auto works = [&view](NodeId node) { return !has_node(view.health.silent, node); };
  const auto group = view.groups.find(id);
  return group != view.groups.end() && works(group->second.leader) &&
         status::QuorumRule::majority_of(group->second.config.voters).is_met(works);
}

Replacement find_replica_replacement(const KeyspaceTable& table, const Keyspace& keyspace,
                                     PartitionId id, const std::set<NodeId>& busy,
                                     const ClusterView& view) {
  const auto& list = table.members;
  const auto group = partition_group(keyspace, id, view);
  const auto failed = nodes_to_replace(group, list, view);
  if (failed.empty() || (!has_working_majority(id, view) && !KVORUM_MUTANT(kHealWithoutMajority))) {
    return {};
  }
  const auto holders = keyspace.placement.holders(keyspace.ordinal(id));
  const auto survivors = nodes_except(group.wanted, failed);
  auto loads = replica_loads(table, keyspace.id, view);
  const HostPreference hosts(list, group.wanted.size());
  const auto rank = [&](NodeId node) {
    return std::tuple(!restores_home(keyspace, list, survivors, node),
                      hosts.is_crowded(survivors, node), !has_node(holders, node),
                      busy.contains(node), loads[node]);
  };
  return ReplacementSearch(group, list, view, failure_domains(list))
      .run(failed, rank, [&](NodeId node) {
        return KVORUM_MUTANT(kHealWithoutMajority)
                   ? std::string()
                   : receiving_obstacle(node, id, has_node(holders, node), view).text;
      });
}

Replacement find_voter_replacement(const KeyspaceTable& table, const ClusterView& view) {
  const auto& list = table.members;
  const auto group = voters_group(list, view);
  const auto failed = nodes_to_replace(group, list, view);
  if (failed.empty()) {
    return {};
  }
  const auto survivors = nodes_except(group.wanted, failed);
  const auto rank = [&](NodeId node) {
    return std::ranges::none_of(table.keyspaces, [&](const Keyspace& one) {
      return !one.is_placed() && restores_home(one, list, survivors, node);
    });
  };
  return ReplacementSearch(group, list, view, zones_of(list)).run(failed, rank, [&](NodeId node) {
    return voting_obstacle(node, view);
  });
}

void replace_absent_voter(KeyspaceTable& table, const ClusterView& view) {
  if (const auto replacement = find_voter_replacement(table, view); replacement.to) {
    table.members.find(replacement.from)->voter = false;
    table.members.find(replacement.to)->voter = true;
  }
}

std::string predict_replica_obstacle(const MemberList& list, const Keyspace& keyspace,
                                     PartitionId id, const ClusterView& view) {
  const auto group = partition_group(keyspace, id, view);
  const auto holders = keyspace.placement.holders(keyspace.ordinal(id));
  const ReplacementSearch search(group, list, view, failure_domains(list));
  return search.predict_obstacle([&](NodeId node) {
    return receiving_obstacle(node, id, has_node(holders, node), view).text;
  });
}

std::string predict_voter_obstacle(const MemberList& list, const ClusterView& view) {
  const auto group = voters_group(list, view);
  const ReplacementSearch search(group, list, view, zones_of(list));
  return search.predict_obstacle([&](NodeId node) { return voting_obstacle(node, view); });
}

}  // namespace kvorum::node
