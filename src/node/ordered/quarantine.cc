#include "node/ordered/quarantine.h"

#include "model/partitions.h"

namespace kvorum::node {

Result<void> Quarantine::check(PartitionId id, bool whole_keyspace) const {
  if (whole_keyspace) {
    for (const auto each : partitions_of(*metadata_.keyspace_of(id))) {
      if (auto serves = check(each); !serves) {
        return serves;
      }
    }
  } else if (partitions_.at(id).integrity().quarantined()) {
    return fail(ErrorCode::kLoading,
                "partition {} is quarantined on this node until it is repaired; use another node",
                id.value());
  }
  return {};
}

}  // namespace kvorum::node
