#include "node/control/members/healing_notes.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "model/keyspaces/partitions.h"
#include "node/base/cluster/forming.h"
#include "node/base/cluster/healing_setting.h"
#include "node/control/planning/replacement.h"
#include "node/control/planning/replica_plan.h"

namespace kvorum::node {
namespace {

std::vector<NodeId> silent_among(std::vector<NodeId> nodes, const ClusterView& view) {
  std::erase_if(nodes, [&view](NodeId node) { return !has_node(view.health.silent, node); });
  return nodes;
}

std::string away_note(NodeId node, const MemberHealth& health) {
  if (has_node(health.silent, node)) {
    return fmt::format(
        "node {0} is away. It stays a member until you run `kvorum members remove {0}`",
        node.value());
  }
  return fmt::format(
      "node {} is back, and counts as away until it has been well for {}. It then receives "
      "replicas only at the next failure, at the next replicas=, or if leaders= needs its zone",
      node.value(),
      health.replace_after == Duration() ? "a minute" : format_healing_limit(health.replace_after));
}

// What becomes of the silent nodes among the `wanted` ones.
std::string healing_outlook(const std::vector<NodeId>& wanted, const Replacement& next,
                            const std::string& later_obstacle, const MemberList& list,
                            const ClusterView& view) {
  const auto silent = silent_members(wanted, list, view);
  if (!next.obstacle.empty()) {
    return "Nothing moves: " + next.obstacle;
  }
  if (next.to || silent.empty()) {
    return "A replacement is in progress";
  }
  if (view.health.replace_after == Duration()) {
    return "Nothing moves: replace-replicas-after is 0";
  }
  if (view.health.too_many_silent) {
    return "Nothing moves: over a third of the members are silent";
  }
  const auto when = fmt::format("once {} {} been silent for {}", name_nodes(silent),
                                silent.size() == 1 ? "has" : "have",
                                format_healing_limit(view.health.replace_after));
  return later_obstacle.empty()
             ? "Healing begins " + when
             : fmt::format("Healing would begin {}, but at present {}", when, later_obstacle);
}

// Describes the partition with the fewest live replicas.
std::string placed_keyspace_note(const KeyspaceTable& table, const Keyspace& keyspace,
                                 const ClusterView& view) {
  const auto& placement = keyspace.placement;
  std::vector<std::pair<std::size_t, PartitionId>> endangered;
  for (const auto id : partitions_of(keyspace)) {
    const auto i = keyspace.ordinal(id);
    const auto complete =
        nodes_except(placement.holders(i), placement.holders(i, Residence::kArriving));
    const auto live = nodes_except(complete, view.health.silent).size();
    if (live < std::min<std::size_t>(complete.size(), placement.wanted_n)) {
      endangered.emplace_back(live, id);
    }
  }
  if (endangered.empty()) {
    return {};
  }
  const auto [live, id] = std::ranges::min(endangered);
  return fmt::format(
      "keyspace '{}' is endangered in {} of its {} partition(s): partition {} has {} of {} live "
      "replicas. {}",
      keyspace.name, endangered.size(), keyspace.partitions, id.value(), live, placement.wanted_n,
      has_working_majority(id, view)
          ? healing_outlook(placement.replicas[keyspace.ordinal(id)],
                            find_replica_replacement(table, keyspace, id, {}, view),
                            predict_replica_obstacle(table.members, keyspace, id, view),
                            table.members, view)
          : "Nothing moves: it has no leader with a majority");
}

std::string leaderless_keyspace_note(const Keyspace& keyspace, std::vector<NodeId> absent) {
  std::erase_if(absent, [&keyspace](NodeId node) { return !keyspace.placement.names(node); });
  if (absent.empty()) {
    return {};
  }
  return fmt::format("keyspace '{}' is leaderless, so only a removal rebuilds its replicas on {}",
                     keyspace.name, name_nodes(absent));
}

// Without a learner, a short outage is no matter for healing.
std::string voters_note(const KeyspaceTable& table, const ClusterView& view) {
  const auto& list = table.members;
  const auto voters = list.voters();
  const auto silent = silent_among(voters, view);
  if (silent.empty() ||
      (voters == list.in_state(MemberState::kActive) && away_members(list).empty())) {
    return {};
  }
  return fmt::format(
      "the metadata and the ordered keyspaces without replicas= have {} of {} live voters. {}",
      voters.size() - silent.size(), voters.size(),
      2 * silent.size() < voters.size()
          ? healing_outlook(voters, find_voter_replacement(table, view),
                            predict_voter_obstacle(list, view), list, view)
          : "Nothing moves without a majority");
}

}  // namespace

std::vector<std::string> describe_healing(const KeyspaceTable& table, const ClusterView& view) {
  std::vector<std::string> notes;
  for (const auto node : away_members(table.members)) {
    notes.push_back(away_note(node, view.health));
  }
  notes.push_back(voters_note(table, view));
  for (const auto& keyspace : table.keyspaces) {
    if (keyspace.is_placed()) {
      notes.push_back(placed_keyspace_note(table, keyspace, view));
    } else if (keyspace.leaderless()) {
      notes.push_back(leaderless_keyspace_note(keyspace, absent_members(table.members, view)));
    }
  }
  std::erase(notes, "");
  return notes;
}

}  // namespace kvorum::node
