#include "node/reporting/staleness/replica_layout.h"

#include <utility>

#include "model/keyspaces/partitions.h"

namespace kvorum::node {

std::vector<NodeId> ReplicaLayout::Placed::sources_of(NodeId replica) const {
  auto others = replicas;
  if (std::erase(others, replica) == 0) {
    return {};
  }
  return leaderless ? others : std::vector{NodeId()};
}

bool ReplicaLayout::refresh(const KeyspaceTable& table, const Membership& membership,
                            const GroupDirectory& groups) {
  if (table.version == version_ && membership.nodes() == nodes_) {
    return false;
  }
  version_ = table.version;
  nodes_ = membership.nodes();
  partitions_.clear();
  series_.clear();
  for (const auto& keyspace : table.keyspaces) {
    for (const auto id : partitions_of(keyspace)) {
      auto replicas = groups.holders(id, Residence::kResident);
      std::erase_if(replicas, [&](NodeId node) { return !membership.contains(node); });
      add(id, {keyspace.id, keyspace.leaderless(), std::move(replicas)});
    }
  }
  return true;
}

void ReplicaLayout::add(PartitionId id, Placed placed) {
  for (const auto replica : placed.replicas) {
    for (const auto source : placed.sources_of(replica)) {
      series_.insert({placed.keyspace, replica, source});
    }
  }
  partitions_.emplace(id, std::move(placed));
}

const ReplicaLayout::Placed* ReplicaLayout::find(PartitionId id) const {
  const auto found = partitions_.find(id);
  return found == partitions_.end() ? nullptr : &found->second;
}

}  // namespace kvorum::node
