#include "node/ordered/quarantine.h"

#include "model/partitions.h"

namespace kvorum::node {

Result<void> Quarantine::check_keyspace(PartitionId id) const {
  for (const auto each : partitions_of(*metadata_.keyspace_of(id))) {
    if (auto serves = check(each); !serves) {
      return serves;
    }
  }
  return {};
}

Result<void> Quarantine::refusal(PartitionId id) {
  return fail(ErrorCode::kLoading,
              "partition {} is quarantined on this node until it is repaired; use another node",
              id.value());
}

}  // namespace kvorum::node
