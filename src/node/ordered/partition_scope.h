// The partitions that a keyspace-wide command covers: all, or those that the node owns on the
// Cluster port.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "model/partitions.h"

namespace kvorum::node {

class PartitionScope {
 public:
  PartitionScope() = default;
  // Empty means all.
  explicit PartitionScope(std::span<const PartitionId> only)
      : only_(only.empty() ? nullptr
                           : std::make_unique<std::vector<PartitionId>>(only.begin(), only.end())) {
  }

  std::vector<PartitionId> in(const Keyspace& keyspace) const {
    const auto all = partitions_of(keyspace);
    return only_ != nullptr ? *only_ : std::vector<PartitionId>(all.begin(), all.end());
  }

 private:
  std::unique_ptr<std::vector<PartitionId>> only_;  // a pointer keeps the requests small
};

}  // namespace kvorum::node
