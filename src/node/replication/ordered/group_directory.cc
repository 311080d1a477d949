#include "node/replication/ordered/group_directory.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/mutant.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/base/cluster/forming.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

std::vector<NodeId> complete_replicas(const Placement& placement, std::size_t ordinal,
                                      const GroupReport* report) {
  const bool knows_voters =
      report != nullptr && !report->config.voters.empty() && !KVORUM_MUTANT(kLeavingLearnerCounts);
  const auto votes = [&](NodeId node) {
    return knows_voters && has_node(report->config.voters, node);
  };
  const auto has_left = [&](NodeId node) {
    return knows_voters && placement.residence(ordinal, node) == Residence::kLeaving &&
           !votes(node);
  };
  auto nodes = placement.holders(ordinal);
  const bool has_vacancy = std::erase_if(nodes, has_left) > 0;
  std::erase_if(nodes, [&](NodeId node) {
    return placement.residence(ordinal, node) == Residence::kArriving &&
           !(has_vacancy && votes(node));
  });
  return nodes;
}

Residence GroupDirectory::residence(PartitionId id, NodeId node) const {
  const auto* keyspace = metadata_.keyspace_of(id);
  return keyspace != nullptr && keyspace->is_placed()
             ? keyspace->placement.residence(keyspace->ordinal(id), node)
             : Residence::kResident;
}

std::vector<NodeId> GroupDirectory::holders(PartitionId id) const {
  const auto* keyspace = metadata_.keyspace_of(id);
  if (keyspace != nullptr && keyspace->is_placed()) {
    return keyspace->placement.holders(keyspace->ordinal(id));
  }
  return keyspace != nullptr && keyspace->leaderless()
             ? keyspace->replicas(id, membership_.founders())
             : membership_.nodes();
}

std::vector<NodeId> GroupDirectory::holders(PartitionId id, Residence only) const {
  auto nodes = holders(id);
  std::erase_if(nodes, [&](NodeId node) { return residence(id, node) != only; });
  return nodes;
}

std::vector<NodeId> GroupDirectory::complete_holders(PartitionId id) const {
  const auto* keyspace = metadata_.keyspace_of(id);
  return keyspace != nullptr && keyspace->is_placed()
             ? complete_replicas(keyspace->placement, keyspace->ordinal(id), find(id))
             : holders(id);
}

std::vector<NodeId> GroupDirectory::residents(const Keyspace& keyspace) const {
  std::set<NodeId> nodes;
  for (const auto id : partitions_of(keyspace)) {
    const auto resident = holders(id, Residence::kResident);
    nodes.insert(resident.begin(), resident.end());
  }
  return {nodes.begin(), nodes.end()};
}

std::size_t GroupDirectory::reachable_replicas(const Keyspace& keyspace) const {
  const auto is_up = [&](NodeId node) { return membership_.reaches(node); };
  auto fewest = PTRDIFF_MAX;
  for (const auto id : partitions_of(keyspace)) {
    fewest = std::min(fewest, std::ranges::count_if(complete_holders(id), is_up));
  }
  return static_cast<std::size_t>(fewest);
}

std::size_t GroupDirectory::reachable_copies(KeyspaceId id) const {
  const auto* keyspace = metadata_.keyspaces().find(id);
  return keyspace != nullptr ? std::max<std::size_t>(reachable_replicas(*keyspace), 1) - 1
                             : membership_.connected_nodes().size();
}

std::vector<NodeId> GroupDirectory::wanted_voters(PartitionId id) const {
  if (metadata_.is_placed(id)) {
    return metadata_.keyspace_of(id)->replicas(id, {});
  }
  return membership_.list().version != 0 ? membership_.list().voters() : metadata_.voters();
}

std::uint64_t GroupDirectory::placement_number(PartitionId id) const {
  return metadata_.is_placed(id) ? metadata_.keyspace_of(id)->placement.number : 0;
}

Error GroupDirectory::no_leader(PartitionId id) const {
  if (!metadata_.is_placed(id)) {
    return health_.no_leader();
  }
  const auto replicas = complete_holders(id);
  const auto gone = health_.silent(replicas);
  auto cause = gone.empty() ? std::string()
                            : fmt::format(", of which {} {} down or unreachable", name_nodes(gone),
                                          gone.size() == 1 ? "is" : "are");
  if (const auto stalled = health_.stalled(replicas); !stalled.empty()) {
    cause += "; stalled disk: " + name_nodes(stalled);
  }
  return {
      ErrorCode::kNoLeader,
      fmt::format("no leader of partition {} was reached in time: it is on {}{}; nothing was done",
                  id.value(), name_nodes(replicas), cause)};
}

std::vector<const Partition*> GroupDirectory::common_groups() const {
  std::vector<const Partition*> replicas;
  for (const auto& [id, replica] : partitions_) {
    if (!metadata_.is_placed(id)) {
      replicas.push_back(replica.get());
    }
  }
  return replicas;
}

bool GroupDirectory::has_common_groups() const {
  return std::ranges::all_of(metadata_.keyspaces().keyspaces, [this](const Keyspace& one) {
    return one.leaderless() || one.is_placed() || partitions_.find(one.first_partition) != nullptr;
  });
}

void GroupDirectory::on_report(NodeId from, PlacementReport report) {
  for (const auto& [id, group] : report.led) {
    auto& known = groups_[id];
    if (std::pair(group.term, group.applied) >= std::pair(known.term, known.applied) ||
        KVORUM_MUTANT(kOlderTermWins)) {
      known = group;
    }
  }
  on_change();
  reports_.put(from, std::move(report));
}

void GroupDirectory::forget_dropped() {
  if (std::erase_if(groups_, [&](const auto& one) { return metadata_.is_dropped(one.first); })) {
    on_change();
  }
}

void GroupDirectory::on_change() {
  ++revision_;
  for (const auto conn : std::exchange(waiters_, {})) {
    runtime_.wake(conn);
  }
}

GroupDirectory::Leadership GroupDirectory::leadership(PartitionId id) const {
  const auto* const replica = partitions_.find(id);
  const auto* const group = find(id);
  const auto local = replica != nullptr
                         ? Leadership{replica->raft().leader(), replica->raft().term()}
                         : Leadership{};
  if (group == nullptr || local.term > group->term || (local.term == group->term && local.leader)) {
    return local;
  }
  const auto* const latest = group->leader != runtime_.self() ? report_of(group->leader) : nullptr;
  return {latest != nullptr && latest->led.contains(id) ? group->leader : NodeId(), group->term};
}

const GroupReport* GroupDirectory::find(PartitionId id) const {
  const auto found = groups_.find(id);
  return found == groups_.end() ? nullptr : &found->second;
}

const GroupReport* GroupDirectory::find_remote(PartitionId id) const {
  const auto* const replica = partitions_.find(id);
  return replica == nullptr || !replica->follows_log() ? find(id) : nullptr;
}

const PlacementReport* GroupDirectory::report_of(NodeId node) const {
  return membership_.contains(node) && membership_.reaches(node) ? reports_.find(node) : nullptr;
}

}  // namespace kvorum::node
