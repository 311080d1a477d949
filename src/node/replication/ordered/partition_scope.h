// The replicas that a keyspace-wide command covers: all, or those that the node owns on the Cluster
// port. They stay open while a request uses them (Request::uses()).
#pragma once

#include <algorithm>
#include <memory>
#include <span>
#include <vector>

#include "node/replication/ordered/partition.h"

namespace kvorum::node {

class PartitionScope {
 public:
  PartitionScope() = default;
  // Ascending.
  explicit PartitionScope(std::vector<Partition*> replicas)
      : replicas_(std::make_unique<std::vector<Partition*>>(std::move(replicas))) {}

  bool empty() const { return replicas_ == nullptr; }
  std::span<Partition* const> all() const {
    return empty() ? std::span<Partition* const>() : *replicas_;
  }
  std::vector<PartitionId> ids() const {
    std::vector<PartitionId> found(all().size());
    std::ranges::transform(all(), found.begin(), &Partition::id);
    return found;
  }
  bool contains(PartitionId id) const {
    return std::ranges::binary_search(all(), id, {}, &Partition::id);
  }
  Partition& at(PartitionId id) const {
    CHECK(contains(id), "partition {} is outside the scope of its request", id.value());
    return **std::ranges::lower_bound(all(), id, {}, &Partition::id);
  }

 private:
  std::unique_ptr<std::vector<Partition*>> replicas_;  // a pointer keeps the requests small
};

}  // namespace kvorum::node
