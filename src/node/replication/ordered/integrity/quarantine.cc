#include "node/replication/ordered/integrity/quarantine.h"

#include <fmt/format.h>

#include "model/keyspaces/partitions.h"

namespace kvorum::node {

Result<Partition*> Quarantine::replica(PartitionId id) const {
  auto* const partition = partitions_.find(id);
  if (partition == nullptr || partition->residence() == Residence::kNone) {
    return fail(ErrorCode::kNoLeader, "this node has no replica of partition {}; nothing was done",
                id.value());
  }
  if (partition->integrity().quarantined()) {
    return std::unexpected(refusal(*partition));
  }
  return partition;
}

Result<PartitionScope> Quarantine::replicas(const Keyspace& keyspace,
                                            std::span<const PartitionId> only) const {
  std::vector<Partition*> found;
  for (const auto id : partitions_of(keyspace)) {
    if (!only.empty() && !std::ranges::binary_search(only, id)) {
      continue;
    }
    const auto one = replica(id);
    if (!one) {
      return std::unexpected(one.error());
    }
    found.push_back(*one);
  }
  return PartitionScope(std::move(found));
}

Error Quarantine::refusal(const Partition& quarantined) {
  return {
      ErrorCode::kLoading,
      fmt::format("partition {} is quarantined on this node until it is repaired; use another node",
                  quarantined.id().value())};
}

}  // namespace kvorum::node
