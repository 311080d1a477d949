#include "node/control/placement/catalog_fences.h"

#include "kv/commands/scripts.h"
#include "model/keyspaces/partitions.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

bool CatalogFences::raise(const Keyspace& keyspace) {
  const auto& catalog = directory_.catalog().catalog_state();
  bool is_pending = false;
  for (const auto id : partitions_of(keyspace)) {
    auto* const partition = partitions_.find(id);
    if (partition == nullptr || partition->raft().role() != raft::Role::kLeader) {
      continue;
    }
    const auto flushed_at = id.value() < catalog.flushed_below ? catalog.flushed_at : 0;
    const auto& fence = partition->machine().scripts().catalog_state();
    if (fence.revision >= catalog.revision && fence.flushed_at >= flushed_at) {
      continue;
    }
    is_pending = true;
    if (const std::pair next(partition->raft().term(), catalog.revision);
        std::exchange(proposed_[id], next) != next) {
      directory_.propose_fence(*partition, flushed_at);
    }
  }
  return is_pending;
}

void CatalogFences::forget_closed() {
  std::erase_if(proposed_,
                [this](const auto& one) { return partitions_.find(one.first) == nullptr; });
}

}  // namespace kvorum::node
