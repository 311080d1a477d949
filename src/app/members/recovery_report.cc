#include "app/members/recovery_report.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/shown_text.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/base/cluster/forming.h"
#include "node/control/members/member_plan.h"
#include "text/table.h"

namespace kvorum::app {
namespace {

std::string nodes_with_addresses(const std::vector<NodeId>& nodes, const MemberList& list) {
  std::string text;
  for (const auto node : nodes) {
    const auto* member = list.find(node);
    text += fmt::format("{}node {} at {}", text.empty() ? "" : ", ", node.value(),
                        member == nullptr ? "?" : printable(member->address.client_text()));
  }
  return text.empty() ? "none" : text;
}

std::vector<std::string> log_row(ByteView name, PartitionRange partitions,
                                 const std::vector<node::Survey>& surveys,
                                 const node::RecoveryPlan& plan) {
  std::vector<std::string> row{"", std::string(name)};
  for (const auto& survey : surveys) {
    std::uint64_t entries = 0;
    for (const auto id : partitions) {
      entries += survey.groups.contains(id) ? survey.groups.at(id).last_index.value() : 0;
    }
    row.push_back(std::to_string(entries));
  }
  std::vector<NodeId> heirs;
  for (const auto& [id, heir] : plan.heirs) {
    if (std::count(partitions.begin(), partitions.end(), id) > 0 && !has_node(heirs, heir)) {
      heirs.push_back(heir);
    }
  }
  std::ranges::sort(heirs);
  row.push_back(heirs.empty() ? "its majority" : node::name_nodes(heirs));
  return row;
}

// The length of each survivor's logs, and whose logs the recovery keeps.
std::string log_table(const std::vector<Keyspace>& keyspaces,
                      const std::vector<node::Survey>& surveys, const node::RecoveryPlan& plan) {
  TextRows rows{{"", "log entries of"}};
  std::vector<TableColumn> columns{{}, {.min_width = 16}};
  for (const auto& survey : surveys) {
    rows.front().push_back(fmt::format("node {}", survey.node.value()));
    columns.push_back(number_column(11));
  }
  rows.front().emplace_back("continues from");
  rows.push_back(log_row("(metadata)", {kMetaPartition, 1}, surveys, plan));
  for (const auto& keyspace : keyspaces) {
    if (!keyspace.leaderless()) {
      rows.push_back(log_row(keyspace.name, partitions_of(keyspace), surveys, plan));
    }
  }
  return text_table(rows, columns);
}

// The nodes that run with an empty data directory, and have received nothing since.
std::vector<NodeId> empty_nodes(const std::vector<node::Survey>& surveys) {
  std::vector<NodeId> nodes;
  for (const auto& survey : surveys) {
    const auto metadata = survey.groups.find(kMetaPartition);
    if (metadata == survey.groups.end() || !metadata->second.last_index) {
      nodes.push_back(survey.node);
    }
  }
  std::ranges::sort(nodes);
  return nodes;
}

// Only for the report: empty nodes have lost their data, but stay members.
node::RecoveryPlan counting_as_lost(node::RecoveryPlan plan, const std::vector<NodeId>& empty) {
  std::erase_if(plan.survivors, [&](NodeId node) { return has_node(empty, node); });
  plan.lost.insert(plan.lost.end(), empty.begin(), empty.end());
  std::ranges::sort(plan.lost);
  return plan;
}

std::string placed_losses(const Keyspace& keyspace, const node::RecoveryPlan& plan) {
  std::string text;
  for (const auto& [id, heir] : plan.heirs) {
    if (!keyspace.has(id) || !plan.holders.contains(id)) {
      continue;
    }
    const auto slots = fmt::format("slots {}-{} of keyspace '{}'", first_slot(keyspace, id),
                                   first_slot(keyspace, id.next()) - 1, keyspace.name);
    text +=
        std::ranges::binary_search(plan.emptied, id)
            ? fmt::format(
                  "  - ALL DATA of {}: no survivor has a complete replica of partition {}\n", slots,
                  id.value())
            : fmt::format("  - writes to {} that node {} has not received\n", slots, heir.value());
  }
  return text;
}

std::string leaderless_losses(const Keyspace& keyspace, const node::RecoveryPlan& plan) {
  const auto survives = [&plan](NodeId node) { return has_node(plan.survivors, node); };
  const auto& sets = keyspace.placement.replicas;
  const auto emptied = std::ranges::count_if(
      sets, [&](const auto& set) { return std::ranges::none_of(set, survives); });
  std::string text;
  if (emptied > 0) {
    text += fmt::format("  - ALL DATA of {} of the {} partitions of keyspace '{}'\n", emptied,
                        sets.size(), keyspace.name);
  }
  if (std::ranges::any_of(plan.lost, [&](NodeId node) { return keyspace.placement.names(node); })) {
    text += fmt::format("  - writes to keyspace '{}' that no surviving replica has received\n",
                        keyspace.name);
  }
  return text;
}

const char* health_text(node::ReplicaHealth health) {
  return health >= node::ReplicaHealth::kQuarantined ? "is quarantined"
         : health == node::ReplicaHealth::kDamaged   ? "is damaged"
                                                     : "differs from another replica";
}

std::string defect_text(PartitionId id, const node::ReplicaChoice::Decision& decision) {
  using Defect = node::ReplicaChoice::Defect;
  const auto best = fmt::format("the best usable replica, on node {},", decision.best.value());
  switch (decision.defect) {
    case Defect::kIncomplete:
      return best + " is incomplete";
    case Defect::kOutdated:
      return best + " is outdated, because the partition has moved to other nodes";
    case Defect::kDisputed:
      return fmt::format(
          "no majority has verified the data of node {}; `KV.REPAIR KEEP {}` on a node chooses "
          "its replica",
          decision.best.value(), id.value());
    case Defect::kDamaged:
      return best + " is damaged; a restart of that node reloads the data from its disk";
    case Defect::kQuarantined:
      return best + " is quarantined";
    case Defect::kNone:
      break;
  }
  return {};
}

// What is wrong with the replicas of one partition, and what the recovery does about it.
std::string describe_decision(PartitionId id, const node::ReplicaChoice::Decision& decision,
                              const std::vector<node::Survey>& surveys) {
  using Defect = node::ReplicaChoice::Defect;
  std::string text;
  const auto add = [&text](const std::string& fact) { text += fmt::format("  - {}\n", fact); };
  if (decision.defect != Defect::kNone) {
    add(defect_text(id, decision));
  }
  for (const auto& survey : surveys) {
    const auto group = survey.groups.find(id);
    if (group == survey.groups.end() || !group->second.last_index) {
      continue;
    }
    const auto health = group->second.health;
    if (health > node::ReplicaHealth::kSound && survey.node != decision.best) {
      add(fmt::format("the replica on node {} {}", survey.node.value(), health_text(health)));
    }
    if (health < node::ReplicaHealth::kDamaged && decision.defect >= Defect::kDamaged) {
      add(
          fmt::format("node {} is too far behind to use the log of node {}; stop node {} to "
                      "continue from that older replica",
                      survey.node.value(), decision.best.value(), decision.best.value()));
    }
  }
  if (!decision.discarded.empty()) {
    add(fmt::format("the recovery DELETES the replica on {}, with all writes that no other has",
                    node::name_nodes(decision.discarded)));
  }
  if (decision.source) {
    add(fmt::format("the recovery keeps the data of node {}, and repairs replicas that differ",
                    decision.source.value()));
  }
  return text;
}

std::string describe_choice(const std::vector<node::Survey>& surveys,
                            const node::ReplicaChoice& choice) {
  const auto table = node::newest_table(surveys);
  std::string text;
  for (const auto& entry : choice.partitions) {
    const auto id = entry.first;
    const auto keyspace =
        std::ranges::find_if(table.keyspaces, [id](const Keyspace& one) { return one.has(id); });
    text += fmt::format("Partition {}{}:\n", id.value(),
                        keyspace != table.keyspaces.end()
                            ? fmt::format(" of keyspace '{}'", keyspace->name)
                        : id == kMetaPartition ? " (metadata)"
                                               : "");
    text += describe_decision(id, entry.second, surveys);
  }
  return text;
}

std::string cancelled_removals(const MemberList& list, const node::RecoveryPlan& plan) {
  auto leaving = plan.survivors;
  std::erase_if(leaving, [&list](NodeId node) {
    return list.find(node) == nullptr || list.find(node)->state < MemberState::kLeaving;
  });
  return leaving.empty()
             ? ""
             : fmt::format("The removal of {} is cancelled.\n", node::name_nodes(leaving));
}

}  // namespace

std::string describe_recovery(const std::vector<node::Survey>& surveys,
                              const node::ReplicaChoice& choice) {
  const auto plan = node::RecoveryPlan::of(choice.without_discarded(surveys));
  const auto table = node::newest_table(surveys);
  const auto empty = empty_nodes(surveys);
  const auto data = counting_as_lost(plan, empty);
  auto holders = surveys;
  std::erase_if(holders, [&](const node::Survey& one) { return has_node(empty, one.node); });
  const auto text = fmt::format(
      "Surviving: {}\nLost:      {}\n\n{}", nodes_with_addresses(data.survivors, table.members),
      nodes_with_addresses(data.lost, table.members), log_table(table.keyspaces, holders, plan));
  std::string losses;
  auto notes = cancelled_removals(table.members, plan) + describe_choice(surveys, choice);
  if (!empty.empty()) {
    notes += fmt::format(
        "Running with an empty data directory: {}. Such a node keeps its id, and copies the data "
        "of the survivors.\n",
        node::name_nodes(empty));
  }
  if (!plan.lost.empty()) {
    notes += fmt::format(
        "The {}lost nodes can return only with empty data directories, as new members.\n",
        empty.empty() ? "" : "other ");
  }
  for (const auto& keyspace : table.keyspaces) {
    if (const auto level = node::level_beyond(keyspace, plan.survivors.size())) {
      notes +=
          fmt::format("Keyspace '{}' has a policy with the level {}, which needs more nodes.\n",
                      keyspace.name, to_string(*level));
    }
    if (keyspace.split && keyspace.split->is_running()) {
      notes += fmt::format(
          "The split of keyspace '{}' is cancelled, unless a surviving log has its switch.\n",
          keyspace.name);
    }
    if (!keyspace.leaderless()) {
      losses += placed_losses(keyspace, plan);
      continue;
    }
    losses += leaderless_losses(keyspace, data);
    if (std::max(keyspace.w, keyspace.r) > plan.survivors.size()) {
      notes += fmt::format("Keyspace '{}' has w={} r={}, and needs that many nodes to serve.\n",
                           keyspace.name, keyspace.w, keyspace.r);
    }
  }
  return text +
         "\nWhat may be lost:\n"
         "  - acknowledged writes, and changes of users and keyspaces, after those entries\n" +
         losses + "Writes that the survivors had logged but not committed take effect.\n" + notes;
}

}  // namespace kvorum::app
