// Gives requests their replicas. It refuses those that this node does not have, or has quarantined
// (node/replication/ordered/integrity/integrity.h).
#pragma once

#include <span>

#include "node/base/cluster/metadata.h"
#include "node/replication/ordered/partition.h"
#include "node/replication/ordered/partition_scope.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class Quarantine {
 public:
  explicit Quarantine(Partitions& partitions) : partitions_(partitions) {}

  Result<Partition*> replica(PartitionId id) const;
  // Those of `only`, or of the whole keyspace if that is empty.
  Result<PartitionScope> replicas(const Keyspace& keyspace,
                                  std::span<const PartitionId> only = {}) const;
  Result<void> check(PartitionId id) const {
    return replica(id).transform([](Partition*) {});
  }
  static Error refusal(const Partition& quarantined);

 private:
  Partitions& partitions_;
};

}  // namespace kvorum::node
