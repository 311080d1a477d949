// What this node keeps on disk of the replicas that it has deleted.
#pragma once

#include <functional>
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
  // The next persist() stores the change.
  void erase_if(const std::function<bool(PartitionId)>& is_dropped);
  void persist(store::Batch& batch) {
    if (is_dirty_) {
      write(batch);
    }
  }

 private:
  void write(store::Batch& batch);

  bool is_dirty_ = false;
  std::map<PartitionId, raft::Tombstone> all_;
};

}  // namespace kvorum::node
