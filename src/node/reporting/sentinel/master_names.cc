#include "node/reporting/sentinel/master_names.h"

#include <algorithm>
#include <string>

#include "node/base/cluster/leader_zones.h"
#include "node/base/cluster/module.h"
#include "node/replication/ordered/group_directory.h"

namespace kvorum::node {
namespace {

std::vector<NodeId> with_data(const MasterName& name, std::vector<NodeId> nodes) {
  std::erase_if(nodes, [&](NodeId node) { return !name.has_data(node); });
  return nodes;
}

MasterName keyspace_master(const Keyspace& keyspace, const MemberList& list,
                           const GroupDirectory& groups) {
  MasterName name;
  if (keyspace.is_placed()) {
    name.holders = groups.residents(keyspace);
  }
  for (const auto& zone : keyspace.leader_zones) {
    name.preferred.push_back(with_data(name, active_in_zone(list, zone)));
  }
  return name;
}

MasterName zone_master(const MasterName& main, const std::vector<NodeId>& nodes) {
  const auto replicas = with_data(main, nodes);
  return {.zone = replicas.empty() ? nodes : replicas,
          .preferred = {replicas, nodes, main.holders.value_or(std::vector<NodeId>())}};
}

}  // namespace

bool MasterName::has_data(NodeId node) const { return !holders || has_node(*holders, node); }

std::size_t MasterName::rank(NodeId node) const {
  const auto group =
      std::ranges::find_if(preferred, [node](const auto& nodes) { return has_node(nodes, node); });
  return static_cast<std::size_t>(group - preferred.begin());
}

MasterNames master_names(const Bytes& configured, const ClusterModule& cluster,
                         const GroupDirectory& groups) {
  const auto& table = cluster.metadata.keyspaces();
  const auto* const first = table.find(KeyspaceId());
  const auto main =
      first != nullptr ? keyspace_master(*first, table.members, groups) : MasterName();
  MasterNames names{{configured, main}};
  for (const auto* keyspace : cluster.metadata.placed_keyspaces()) {
    if (keyspace != first) {
      names[keyspace->name] = keyspace_master(*keyspace, table.members, groups);
    }
  }
  for (const auto& member : table.members.members) {
    if (member.state == MemberState::kActive && !member.zone.empty()) {
      names.try_emplace(configured + "." + member.zone,
                        zone_master(main, active_in_zone(table.members, member.zone)));
    }
  }
  return names;
}

}  // namespace kvorum::node
