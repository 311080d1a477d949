#include "sim/loads/healing/healing_check.h"

#include <fmt/format.h>

#include <algorithm>

#include "model/cluster/meta.h"

namespace kvorum::sim {
namespace {

constexpr Duration kLongestStop = 5s;  // several elections
constexpr Duration kLongestStalledStop = 15s;

}  // namespace

HealingCheck::HealingCheck(Cluster& cluster, const HistoryFaults& faults)
    : cluster_(cluster), faults_(faults) {
  for (const auto id : cluster.partitions()) {
    auto voters = cluster.nodes_in_service();
    std::erase_if(voters, [&](NodeId node) { return !cluster.votes(node, id); });
    groups_[id] = {voters, {voters.begin(), voters.end()}, 0, cluster.now()};
  }
}

bool HealingCheck::has_majority(const std::vector<NodeId>& voters) const {
  return 2 * std::ranges::count_if(voters, [this](NodeId node) { return faults_.works(node); }) >
         std::ssize(voters);
}

const raft::Raft* HealingCheck::running_group(PartitionId id) const {
  const auto leader = cluster_.leader(id);
  if (!leader || !faults_.works(*leader)) {
    return nullptr;
  }
  const auto* group = cluster_.servers().at(*leader)->node().group(id);
  return has_majority(group->config().voters) ? group : nullptr;
}

std::string HealingCheck::observe() {
  for (const auto& member : cluster_.members().members) {
    const auto fault = faults_.first_fault.find(member.id);
    // Other runs may have had faults shortly before their history.
    if (member.away && cluster_.options().heal_history != 0 &&
        (fault == faults_.first_fault.end() ||
         cluster_.now() - fault->second < cluster_.options().heal_ms * 1ms * 4 / 5)) {
      return fmt::format("node {} is marked away too early", member.id.value());
    }
  }
  for (auto& [id, group] : groups_) {
    if (const auto why = observe(id, group); !why.empty()) {
      return fmt::format("partition {} {}", id.value(), why);
    }
  }
  return {};
}

std::string HealingCheck::observe(PartitionId id, Group& group) {
  const auto* leader = running_group(id);
  if (leader != nullptr || !faults_.only_losses || !has_majority(group.first_voters)) {
    group.ran_at = cluster_.now();
  } else if (cluster_.now() - group.ran_at >
             (faults_.stalled.empty() ? kLongestStop : kLongestStalledStop)) {
    return fmt::format("stops, but would run with its original voters {}",
                       join_nodes(group.first_voters));
  }
  for (const auto node : group.first_voters) {
    if (!faults_.leaving && !faults_.first_fault.contains(node) && !cluster_.votes(node, id)) {
      return fmt::format("leaves node {}, which has never failed", node.value());
    }
  }
  if (cluster_.placement(id) == nullptr) {
    return {};
  }
  for (const auto& [node, server] : cluster_.servers()) {
    if (const auto* replica = server->running() ? server->node().group(id) : nullptr) {
      group.copies += replica->last_index() && group.holders.insert(node).second ? 1 : 0;
    } else if (server->running() && !cluster_.votes(node, id)) {
      group.holders.erase(node);
    }
  }
  if (leader != nullptr && leader->config().voters.size() < group.first_voters.size() &&
      group.copies == 0) {
    return "loses a voter before its replacement has a copy";
  }
  return {};
}

std::string HealingCheck::find_stopped() const {
  for (const auto& [id, group] : groups_) {
    if (running_group(id) == nullptr) {
      return fmt::format("partition {} has no leader with a majority", id.value());
    }
  }
  return {};
}

std::string HealingCheck::find_dependent(NodeId node, PartitionId except) const {
  for (const auto& [id, group] : groups_) {
    const auto* running = id != except ? running_group(id) : nullptr;
    if (running == nullptr) {
      continue;
    }
    const auto& voters = running->config().voters;
    // The node may be the leader, and the only one that has the newest configuration.
    const auto others = std::ranges::count_if(voters, [&, partition = id](NodeId voter) {
      const auto* replica = voter != node && faults_.works(voter)
                                ? cluster_.servers().at(voter)->node().group(partition)
                                : nullptr;
      return replica != nullptr && replica->config().voters == voters;
    });
    if (2 * others <= std::ssize(voters)) {
      return fmt::format("partition {} still needs node {}", id.value(), node.value());
    }
  }
  return {};
}

bool HealingCheck::can_heal() const {
  std::size_t working = 0;
  std::size_t silent = 0;
  for (const auto& member : cluster_.members().members) {
    working += faults_.works(member.id) ? 1 : 0;
    silent += !faults_.works(member.id) && !member.away ? 1 : 0;
  }
  return running_group(kMetaPartition) != nullptr && 2 * silent <= working;
}

bool HealingCheck::can_take_over(NodeId node, const std::vector<NodeId>& others,
                                 std::size_t size) const {
  const auto beside = std::ranges::count_if(
      others, [&](NodeId other) { return is_same_site(cluster_.options(), node, other); });
  return faults_.works(node) && !has_node(others, node) &&
         static_cast<std::size_t>(beside) < (size - 1) / 2;
}

std::string HealingCheck::find_unhealed() const {
  for (const auto& [id, group] : groups_) {
    const auto* leader = running_group(id);
    if (leader == nullptr) {
      continue;
    }
    const auto size = cluster_.placement(id) == nullptr && faults_.leaving
                          ? cluster_.members().voters().size()
                          : group.first_voters.size();
    auto working = leader->config().voters;
    std::erase_if(working, [this](NodeId node) { return !faults_.works(node); });
    for (const auto node : cluster_.members().in_state(MemberState::kActive)) {
      if (working.size() < size && can_take_over(node, working, size)) {
        return fmt::format("partition {} stays with the working voters {}, but node {} could help",
                           id.value(), join_nodes(working), node.value());
      }
    }
  }
  return {};
}

std::string HealingCheck::find_shrunken() const {
  for (const auto& [id, group] : groups_) {
    const auto& voters = cluster_.watch().config(id).voters;
    if (!voters.empty() && voters.size() < group.first_voters.size()) {
      return fmt::format("partition {} has only the voters {}", id.value(), join_nodes(voters));
    }
  }
  return {};
}

std::string HealingCheck::find_moved() const {
  for (const auto& [id, group] : groups_) {
    for (const auto node : group.first_voters) {
      if (cluster_.placement(id) != nullptr && !cluster_.votes(node, id)) {
        return fmt::format("partition {} is planned without node {}", id.value(), node.value());
      }
    }
  }
  return {};
}

std::string HealingCheck::find_excess_copies(std::size_t per_failed_replica) const {
  for (const auto& [id, group] : groups_) {
    const auto failed = std::ranges::count_if(
        group.first_voters, [this](NodeId node) { return faults_.first_fault.contains(node); });
    if (group.copies > per_failed_replica * static_cast<std::size_t>(failed)) {
      return fmt::format("partition {} was copied {} time(s)", id.value(), group.copies);
    }
  }
  return {};
}

}  // namespace kvorum::sim
