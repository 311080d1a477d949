#include "node/features/cluster_port/slot_map.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/base/cluster/client_host.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

Error no_owner() {
  return {ErrorCode::kClusterDown, "a partition has no known leader yet; nothing was done"};
}

bool SlotMap::is_sharded() const {
  const auto* main = keyspace();
  return main != nullptr && !main->leaderless() && (main->partitions > 1 || main->is_placed());
}

inline GroupDirectory::Leadership SlotMap::last_leadership(PartitionId id) const {
  if (const auto current = groups_.leadership(id); current.leader) {
    return current;
  }
  const auto* reported = groups_.find(id);
  const auto history = histories_.find(id);
  if (history != histories_.end() &&
      (reported == nullptr || history->second.term > reported->term)) {
    return {history->second.leader, history->second.term};
  }
  return reported != nullptr ? GroupDirectory::Leadership{reported->leader, reported->term}
                             : GroupDirectory::Leadership{};
}

NodeId SlotMap::owner(PartitionId id) const {
  const auto leader = last_leadership(id).leader;
  // A placed partition may stay without a majority, and clients need a whole map for the others.
  const bool needs_owner =
      !leader && metadata_.is_placed(id) &&
      runtime_.now().mono - runtime_.started() > 3 * GroupDirectory::kReportInterval;
  if (leader ? port_of(leader) != 0 : !needs_owner) {
    return leader;
  }
  // No leader with a Cluster port is known. Redirects to the lowest id cannot form a cycle.
  const auto nodes = groups_.holders(id, Residence::kResident);
  const auto first = std::ranges::find_if(
      nodes, [this](NodeId node) { return membership_.contains(node) && is_listed(node); });
  return first == nodes.end() ? NodeId() : *first;
}

Result<std::vector<PartitionId>> SlotMap::owned() const {
  std::vector<PartitionId> ids;
  for (const auto id : partitions_of(*keyspace())) {
    if (const auto node = owner(id); node == runtime_.self()) {
      ids.push_back(id);
    } else if (!node) {
      return std::unexpected(no_owner());
    }
  }
  return ids;
}

bool SlotMap::owns_applied_entry(PartitionId id) const {
  const auto history = histories_.find(id);
  const auto* partition = partitions_.find(id);
  return history != histories_.end() && partition != nullptr &&
         history->second.owned.contains(partition->machine().applied_term());
}

bool SlotMap::lacks_leaders() const {
  const auto* main = keyspace();
  if (main == nullptr || main->leaderless()) {
    return main == nullptr;
  }
  const auto ids = partitions_of(*main);
  return std::all_of(ids.begin(), ids.end(),
                     [this](PartitionId id) { return !groups_.is_available(id); });
}

std::uint32_t SlotMap::failed_slots() const {
  std::uint32_t count = 0;
  if (const auto* main = keyspace(); main != nullptr && !main->leaderless()) {
    for (const auto id : partitions_of(*main)) {
      const auto node = owner(id);
      const bool is_served =
          node && (groups_.is_available(id) || (!is_placed() && membership_.reaches(node)));
      count += is_served ? 0 : first_slot(*main, id.next()) - first_slot(*main, id);
    }
  }
  return count;
}

std::vector<Shard> SlotMap::shards() const {
  std::vector<Shard> all;
  std::uint64_t terms = 0;
  const auto add = [&](NodeId node, PartitionId id, Shard::Range range) {
    auto shard = std::ranges::find(all, node, &Shard::master);
    shard = shard == all.end() ? all.insert(shard, Shard{node}) : shard;
    shard->partitions.push_back(id);
    terms += last_leadership(id).term.value();
    if (!shard->ranges.empty() && shard->ranges.back().last + 1 == range.first) {
      shard->ranges.back().last = range.last;
    } else {
      shard->ranges.push_back(range);
    }
  };
  const auto* main = keyspace();
  if (main != nullptr && main->leaderless()) {  // it needs no leader, and nothing is redirected
    const auto node = owner(kMetaPartition);
    add(is_listed(node) ? node : runtime_.self(), kMetaPartition, {0, kSlotCount - 1});
  } else if (main != nullptr) {
    for (const auto id : partitions_of(*main)) {
      if (const auto node = owner(id)) {
        const auto end = first_slot(*main, id.next()) - (KVORUM_MUTANT(kSlotHole) ? 1 : 0);
        add(node, id, {first_slot(*main, id), end - 1});
      }
    }
  }
  auto epoch = main != nullptr && !KVORUM_MUTANT(kStaleEpoch) ? first_epoch(all, terms) : 0;
  for (auto& shard : all) {
    shard.epoch = epoch++;
    shard.has_failed = !membership_.reaches(shard.master) &&
                       std::ranges::none_of(shard.partitions, [this](PartitionId id) {
                         return groups_.is_available(id);
                       });
  }
  add_replicas(all);
  return all;
}

// Each new leader raises the sum of the terms. A stand-in gains slots without a new term, so there
// are spare steps between two sums. Each step has room for one epoch per master.
std::uint64_t SlotMap::first_epoch(const std::vector<Shard>& shards, std::uint64_t terms) const {
  constexpr std::uint64_t kStepsPerTerm = 10;
  const std::uint64_t step = keyspace()->partitions;
  const bool is_unchanged = std::ranges::equal(shards, last_shards_, [](auto& a, auto& b) {
    return a.master == b.master && a.partitions == b.partitions;
  });
  const auto least = last_shards_.empty() ? 0 : last_shards_[0].epoch + (is_unchanged ? 0 : step);
  return std::max(least, terms * kStepsPerTerm * step);
}

// Unlisted members count too, so that nodes with different links agree on each replica's master.
void SlotMap::add_replicas(std::vector<Shard>& shards) const {
  std::size_t position = 0;
  for (const auto node : membership_.nodes()) {
    const bool is_master = std::ranges::count(shards, node, &Shard::master) > 0;
    if (shards.empty() || (is_master && !KVORUM_MUTANT(kMixedRoles))) {
      continue;
    }
    auto& shard = shards[position++ % shards.size()];
    if (is_listed(node)) {
      shard.replicas.push_back(node);
    } else if (is_active(node) && membership_.last_cluster_port(node) != 0 &&
               !KVORUM_MUTANT(kUnlistedFailure)) {
      shard.failed_replicas.push_back(node);
    }
  }
}

void SlotMap::update_history() {
  auto current = shards();
  if (!current.empty()) {
    last_shards_ = current;
  }
  if (is_sharded()) {
    for (auto& shard : current) {
      const bool is_master = shard.master == runtime_.self();
      if (is_master || has_node(shard.replicas, runtime_.self())) {
        return history_.record(std::move(shard.partitions), is_master);
      }
    }
  }
  history_.record({}, false);
}

NodeId SlotMap::master() const {
  for (const auto& shard : shards()) {
    if (has_node(shard.replicas, runtime_.self())) {
      return shard.master;
    }
  }
  return {};
}

std::vector<NodeId> SlotMap::replicas() const {
  const auto all = shards();
  const auto own = std::ranges::find(all, runtime_.self(), &Shard::master);
  return own == all.end() ? std::vector<NodeId>() : own->replicas;
}

SlotMap::Endpoint SlotMap::endpoint(NodeId node, ByteView local_address) const {
  return {client_host(membership_, node, local_address), port_of(node)};
}

void SlotMap::observe(const Partition& partition) {
  const auto id = partition.id();
  const auto& group = partition.raft();
  const auto* main = keyspace();
  if (!group.leader() || (id != kMetaPartition && (main == nullptr || !main->has(id)))) {
    return;
  }
  auto& [leader, term, terms] = histories_[id];
  term = group.term();
  if (leader != group.leader()) [[unlikely]] {
    leader = group.leader();
    update_history();
  }
  terms.erase(terms.begin(), terms.lower_bound(partition.machine().applied_term()));
  if (owns(id)) {
    terms.insert(group.term());
  } else {
    terms.erase(group.term());
  }
}

std::uint16_t SlotMap::port_of(NodeId node) const {
  if (node == runtime_.self()) {
    return runtime_.options().redis_cluster_port;
  }
  return membership_.last_cluster_port(node);
}

bool SlotMap::is_active(NodeId node) const {
  const auto* member = membership_.list().find(node);
  return member == nullptr || member->state == MemberState::kActive;
}

bool SlotMap::is_listed(NodeId node) const {
  return node == runtime_.self() ||
         (membership_.is_up(node) && port_of(node) != 0 && is_active(node));
}

}  // namespace kvorum::node
