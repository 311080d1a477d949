#include "app/members/recovery_report.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/shown_text.h"
#include "model/meta.h"
#include "model/partitions.h"
#include "node/cluster/forming.h"
#include "node/members/member_plan.h"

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

std::string log_row(ByteView name, PartitionRange partitions,
                    const std::vector<node::Survey>& surveys, const node::RecoveryPlan& plan) {
  auto text = fmt::format("  {:<16}", name);
  for (const auto& survey : surveys) {
    std::uint64_t entries = 0;
    for (const auto id : partitions) {
      entries += survey.groups.contains(id) ? survey.groups.at(id).last_index.value() : 0;
    }
    text += fmt::format(" {:>12}", entries);
  }
  std::vector<NodeId> heirs;
  for (const auto& [id, heir] : plan.heirs) {
    if (std::count(partitions.begin(), partitions.end(), id) > 0 && !has_node(heirs, heir)) {
      heirs.push_back(heir);
    }
  }
  std::ranges::sort(heirs);
  return text + "   " + (heirs.empty() ? "its majority" : node::name_nodes(heirs)) + '\n';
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

}  // namespace

std::string describe_recovery(const std::vector<node::Survey>& surveys,
                              const node::RecoveryPlan& plan) {
  const auto table = node::newest_table(surveys);
  auto text = fmt::format("Surviving: {}\nLost:      {}\n\n  {:<16}",
                          nodes_with_addresses(plan.survivors, table.members),
                          nodes_with_addresses(plan.lost, table.members), "log entries of");
  for (const auto& survey : surveys) {
    text += fmt::format(" {:>12}", fmt::format("node {}", survey.node.value()));
  }
  text += "   continues from\n" + log_row("(metadata)", {kMetaPartition, 1}, surveys, plan);
  std::string losses;
  std::string notes;
  for (const auto& keyspace : table.keyspaces) {
    if (const auto level = node::level_beyond(keyspace, plan.survivors.size())) {
      notes +=
          fmt::format("Keyspace '{}' has a policy with the level {}, which needs more nodes.\n",
                      keyspace.name, to_string(*level));
    }
    if (!keyspace.leaderless()) {
      text += log_row(keyspace.name, partitions_of(keyspace), surveys, plan);
      continue;
    }
    losses += leaderless_losses(keyspace, plan);
    if (std::max(keyspace.w, keyspace.r) > plan.survivors.size()) {
      notes += fmt::format("Keyspace '{}' has w={} r={}, and needs that many nodes to serve.\n",
                           keyspace.name, keyspace.w, keyspace.r);
    }
  }
  return text +
         "\nWhat may be lost:\n"
         "  - acknowledged writes, and changes of users and keyspaces, after those entries\n" +
         losses +
         "Writes that the survivors had logged but not committed take effect.\n"
         "The lost nodes can return only with empty data directories, as new members.\n" +
         notes;
}

}  // namespace kvorum::app
