#include "node/replication/ordered/script_directory.h"

#include <algorithm>

#include "base/mutant.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/keyspace.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

bool ScriptDirectory::covers(PartitionId partition) const {
  auto& group0 = partitions_.group0();
  if (group0.integrity().quarantined()) {
    next_partition_ = PartitionId();
  } else if (!is_created(partition) && !group0.is_locked()) {
    const auto stored = group0.machine().get(kKeyspacesRowKey);
    const auto table = stored ? decode_keyspaces(*stored) : std::nullopt;
    if (table && (!awaited_recovery_ || table->members.recovery == awaited_recovery_)) {
      awaited_recovery_ = Formation();
      next_partition_ = table->next_partition;
      splits_.clear();
      for (const auto& keyspace : table->keyspaces) {
        if (keyspace.split) {
          splits_.push_back(*keyspace.split);
        }
      }
    }
  }
  return is_created(partition);
}

bool ScriptDirectory::is_created(PartitionId partition) const {
  return partition < next_partition_ &&
         std::ranges::none_of(splits_, [=](const Split& one) { return one.reserves(partition); });
}

bool ScriptDirectory::shares_cache(PartitionId owner, PartitionId user) const {
  const auto* const keyspace = metadata_.keyspace_of(owner);
  return keyspace == nullptr || !keyspace->is_placed() ||
         (owner == user && keyspace->partitions == 1);
}

bool ScriptDirectory::has_all_texts(const Keyspace& keyspace) {
  return !keyspace.is_placed() && !keyspace.partition_scope;
}

void ScriptDirectory::each_partition(const std::function<bool(const kv::Scripts&)>& visit) const {
  partitions_.any([&](Partition& partition) {
    return partition.id() != kMetaPartition && !partition.integrity().quarantined() &&
           visit(partition.machine().scripts());
  });
}

void ScriptDirectory::advance_catalog(const GroupDirectory& groups) const {
  auto& group0 = partitions_.group0();
  if (group0.raft().role() != raft::Role::kLeader || !group0.outbox().empty() ||
      group0.machine().applied() != group0.raft().last_index()) {
    return;
  }
  std::int64_t highest = 0;
  for (const auto& [id, group] : groups.all()) {
    highest = std::max(highest, group.fence);
  }
  each_partition([&highest](const kv::Scripts& scripts) {
    highest = std::max(highest, scripts.catalog_state().revision);
    return false;
  });
  if (highest > catalog().catalog_state().revision && !KVORUM_MUTANT(kRecoverOldCatalog)) {
    group0.outbox().push({.op = Op::kCatalogFence, .number = highest, .args = {}}, ConnId());
  }
}

void ScriptDirectory::propose_fence(Partition& target, std::int64_t flushed_at) const {
  const auto& state = catalog().catalog_state();
  target.outbox().push(
      {.op = Op::kCatalogFence, .number = state.revision, .number2 = flushed_at, .args = {}},
      ConnId());
  for (const auto& [name, library] : target.machine().scripts().libraries()) {
    if (state.retired.contains(name)) {
      target.outbox().push({.op = Op::kDropLibraries, .args = {name}}, ConnId());
    }
  }
}

}  // namespace kvorum::node
