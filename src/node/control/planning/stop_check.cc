#include "node/control/planning/stop_check.h"

#include <fmt/format.h>

#include "base/mutant.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"

namespace kvorum::node {
namespace {

status::NodeFacts surveyed_node(const StopSurvey& survey, const ClusterMember& member,
                                bool ignores_full_disks) {
  status::NodeFacts node;
  node.id = member.id;
  node.membership = member.state;
  node.is_away = member.away;
  node.is_connected = has_node(survey.view.up, node.id);
  node.answers = node.is_connected && survey.conditions.contains(node.id);
  node.is_voteless = has_node(survey.view.voteless, node.id);
  node.is_fenced = has_node(survey.view.fenced, node.id);
  if (has_node(survey.stalled, node.id)) {
    node.summary.alarms.insert(status::Condition::kDiskStalled);
  }
  if (node.answers) {
    const auto& condition = survey.conditions.at(node.id);
    node.peers = condition.links;
    if (condition.has_full_disk && !ignores_full_disks) {
      node.summary.alarms.insert(status::Condition::kDiskFull);
    }
    if (condition.defect != status::Condition::kReady) {
      node.vitals.redundancy = condition.defect;
    }
  }
  return node;
}

const NodeCondition::Replica* newest_leader(const StopSurvey& survey, PartitionId id) {
  const NodeCondition::Replica* newest = nullptr;
  for (const auto& [node, condition] : survey.conditions) {
    const auto found = condition.replicas.find(id);
    if (found != condition.replicas.end() && !found->second.voter_sets.empty() &&
        (newest == nullptr || found->second.term > newest->term)) {
      newest = &found->second;
    }
  }
  return newest;
}

// `keyspace` is null for group 0.
status::PartitionFacts surveyed_group(const StopSurvey& survey, const Keyspace* keyspace,
                                      PartitionId id) {
  using Kind = status::Obstacle::Kind;
  const bool is_placed = keyspace != nullptr && keyspace->is_placed();
  const auto* leader = newest_leader(survey, id);
  status::PartitionFacts group;
  group.id = id;
  group.leader = leader != nullptr ? leader->leader : NodeId();
  group.wanted_voters = is_placed ? keyspace->replicas(id, {}) : survey.table.members.voters();
  const auto voter_sets =
      leader != nullptr ? leader->voter_sets
      : is_placed ? std::vector<status::NodeIds>{keyspace->placement.holders(keyspace->ordinal(id))}
                  : survey.view.configurations;
  for (const auto& voters : voter_sets) {
    group.quorums.push_back(status::QuorumRule::majority_of(voters));
  }
  if (voter_sets.empty()) {
    group.quorums.push_back(status::QuorumRule::majority_of(group.wanted_voters));
  }
  for (const auto& [node, condition] : survey.conditions) {
    const auto found = condition.replicas.find(id);
    if (found == condition.replicas.end()) {
      group.obstacles[node] = {Kind::kNoVote};
    } else if (const auto& replica = found->second; replica.defect != status::Condition::kReady) {
      group.obstacles[node] = {Kind::kDefect, replica.defect};
    } else if (leader != nullptr &&
               (replica.term != leader->term || replica.leader != leader->leader)) {
      group.obstacles[node] = {Kind::kNotFollowing};
    }
  }
  return group;
}

}  // namespace

status::HealthFacts facts_of(const StopSurvey& survey, bool ignores_full_disks) {
  const auto& members = survey.table.members;
  status::HealthFacts facts;
  for (const auto& member : members.members) {
    facts.nodes.push_back(surveyed_node(survey, member, ignores_full_disks));
  }
  facts.metadata = surveyed_group(survey, nullptr, kMetaPartition);
  for (const auto& keyspace : survey.table.keyspaces) {
    if (keyspace.use.is_unused()) {
      continue;
    }
    auto& surveyed = facts.keyspaces.emplace_back();
    surveyed.name = keyspace.name;
    surveyed.is_leaderless = keyspace.leaderless();
    if (keyspace.leaderless()) {
      auto quorums = status::leaderless_quorums(keyspace, members, survey.user_levels(keyspace));
      for (const auto id : partitions_of(keyspace)) {
        surveyed.partitions.push_back(
            {.holders = {}, .quorums = std::move(quorums[keyspace.ordinal(id)]), .id = id});
      }
    } else if (!keyspace.is_placed() || !KVORUM_MUTANT(kStopIgnoresPlacement)) {
      for (const auto id : partitions_of(keyspace)) {
        surveyed.partitions.push_back(surveyed_group(survey, &keyspace, id));
      }
    }
  }
  return facts;
}

status::StopVerdict check_stop(const StopSurvey& survey, const StopQuestion& question) {
  auto verdict = status::assess_stop(facts_of(survey, question.ignores_full_disks), question.nodes,
                                     question.ignores_unavoidable);
  for (const auto& [node, condition] : survey.conditions) {
    if (verdict.kind == status::StopVerdict::Kind::kYes &&
        condition.table_version > survey.table.version) {
      return {status::StopVerdict::Kind::kUnknown,
              {fmt::format("node {} knows a newer placement than node {}", node.value(),
                           survey.view.self.value())}};
    }
  }
  return verdict;
}

}  // namespace kvorum::node
