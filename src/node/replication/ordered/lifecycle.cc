#include "node/replication/ordered/lifecycle.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/mutant.h"
#include "model/keyspaces/partitions.h"
#include "node/base/options.h"
#include "node/base/session/session.h"

namespace kvorum::node {

Result<void> PartitionLifecycle::open(PartitionId id, const store::Store& store) {
  if (deps_.partitions.find(id) != nullptr) {
    return {};
  }
  auto partition = std::make_unique<Partition>(id, deps_.partition_deps);
  const auto* keyspace = deps_.metadata.keyspace_of(id);
  const auto config = first_configuration(deps_.membership.founders(), keyspace);
  auto earlier = tombstones_.of(id);
  // A restored group never had `config`, so its empty replicas must not elect one another. During
  // the first placement, a new group may still need its leaving voters for its first election.
  const bool is_moving = keyspace != nullptr && keyspace->placement.complete != 0 &&
                         deps_.groups.residence(id, deps_.runtime.self()) != Residence::kResident;
  // Neither had the child of a split, which begins with its parent's state.
  const bool is_child = keyspace != nullptr && !keyspace->former_layouts.empty();
  if ((is_child ? !KVORUM_MUTANT(kSplitEmptyLeader) : is_moving) && !earlier.last_index) {
    earlier.last_index = Index(1);
  }
  if (auto opened = partition->open(store, config, deps_.runtime.now(), earlier); !opened) {
    return opened;
  }
  if (is_moving && !partition->raft().votes()) {  // only a vote shows that its copy was finished
    partition->set_residence(Residence::kArriving);
  }
  // The state may have this process's sequence numbers from an earlier replica, or from a parent.
  if (deleted_.contains(id) || (is_child && !KVORUM_MUTANT(kSplitSameClient))) {
    partition->proposer().use_client(ClientId(deps_.runtime.random().next() | 1));
  }
  deps_.partitions.add(std::move(partition));
  deps_.bootstrap.refresh_trust();
  return {};
}

Result<void> PartitionLifecycle::open_stored(const store::Store& store) {
  const auto stored = tombstones_.open(store).and_then([&] { return store.partitions(); });
  if (!stored) {
    return std::unexpected(stored.error());
  }
  for (const auto id : *stored) {
    if (deps_.metadata.is_dropped(id)) {
      dropped_.push_back(id);
    } else if (!deps_.metadata.is_leaderless(id) && !deps_.metadata.is_reserved(id)) {
      if (auto opened = open(id, store); !opened) {
        return opened;
      }
    }
  }
  return {};
}

Result<void> PartitionLifecycle::open_cataloged(const store::Store& store) {
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    if (keyspace.leaderless()) {
      continue;
    }
    std::shared_ptr<GroupCommit> commit;
    for (const auto id : partitions_of(keyspace)) {
      const auto residence = deps_.groups.residence(id, deps_.runtime.self());
      if (auto added = residence == Residence::kNone ? Result<void>() : open(id, store); !added) {
        return added;
      }
      if (auto* const partition = deps_.partitions.find(id)) {
        partition->set_residence(residence);
        partition->proposer().share_commits(commit);
      }
    }
  }
  deps_.bootstrap.refresh_trust();
  return {};
}

void PartitionLifecycle::close_dropped() {
  // A numbered database may have been dropped and created again, with new partitions. No request
  // refers to the parent of a split any more, although its terms may name it.
  const auto uses_dropped = [this](const Pending& pending) {
    const auto id = pending.request->receipt().partition;
    return deps_.metadata.is_dropped(id) && deps_.metadata.keyspaces().successor_of(id) == nullptr;
  };
  for (auto* session : deps_.sessions.select_with_lanes([&](const Session& one) {
         return deps_.metadata.keyspaces().find(one.keyspace) == nullptr ||
                std::any_of(one.queue.begin(), one.queue.end(), uses_dropped);
       })) {
    deps_.pipeline.on_keyspace_dropped(*session);
  }
  for (const auto& [id, partition] : deps_.partitions) {
    if (deps_.metadata.is_dropped(id)) {
      deps_.runtime.log(LogLevel::kInfo, fmt::format("partition {}: dropped", id.value()));
      partition->discard_keys();
      dropped_.push_back(id);
    }
  }
  for (const auto id : dropped_) {
    deps_.partitions.remove(id);
  }
  const auto is_dropped = [this](PartitionId id) { return deps_.metadata.is_dropped(id); };
  std::erase_if(deleted_, is_dropped);
  tombstones_.erase_if(is_dropped);
}

void PartitionLifecycle::persist(store::Batch& batch) {
  for (const auto id : std::exchange(dropped_, {})) {
    batch.operations.push_back(store::DropPartition{id});
  }
  tombstones_.persist(batch);
}

void PartitionLifecycle::delete_replica(Partition& partition, store::Batch& batch) {
  const auto id = partition.id();
  deps_.runtime.log(
      LogLevel::kInfo,
      fmt::format("partition {}: deleting the replica, which has moved to other nodes",
                  id.value()));
  for (const auto owner : partition.outbox().owners()) {
    if (is_detached(owner)) {
      deps_.partition_deps.listener.write_missed(owner);
    }
  }
  deleted_.insert(id);
  tombstones_.put(id, partition.raft().tombstone(), batch);
  partition.mutable_integrity().on_deleted(batch);
  batch.operations.emplace_back(store::DropPartition{id});
  for (auto* const observer : deps_.partition_deps.observers) {
    observer->on_state_replaced(id);
  }
  partition.discard_keys();
  deps_.partitions.remove(id);
}

}  // namespace kvorum::node
