// What this node keeps on disk of the replicas that it has deleted.
#pragma once

#include <map>

#include "raft/raft.h"
#include "store/store.h"

namespace kvorum::node {

class Tombstones {
 public:
  Result<void> open(const store::Store& store);
  // Zeros if there is none.
  raft::Tombstone of(PartitionId id) const;
  Term highest_term() const;
  void put(PartitionId id, const raft::Tombstone& tombstone, store::Batch& batch);

 private:
  std::map<PartitionId, raft::Tombstone> all_;
};

}  // namespace kvorum::node
