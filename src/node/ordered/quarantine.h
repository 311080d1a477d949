// Refuses requests to a partition that is quarantined on this node (ordered/integrity.h).
#pragma once

#include "node/cluster/metadata.h"
#include "node/ordered/partition.h"
#include "node/ordered/partitions.h"

namespace kvorum::node {

class Quarantine {
 public:
  Quarantine(const Metadata& metadata, Partitions& partitions)
      : metadata_(metadata), partitions_(partitions) {}

  bool contains(PartitionId id) const { return partitions_.at(id).integrity().quarantined(); }
  Result<void> check(PartitionId id, bool whole_keyspace = false) const {
    return whole_keyspace ? check_keyspace(id) : contains(id) ? refusal(id) : Result<void>();
  }

 private:
  Result<void> check_keyspace(PartitionId id) const;
  static Result<void> refusal(PartitionId id);

  const Metadata& metadata_;
  Partitions& partitions_;
};

}  // namespace kvorum::node
