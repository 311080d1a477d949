// Which partitions a restore divides, and the ids of those that replace them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kv/machine/divide.h"
#include "model/keyspaces/keyspace.h"
#include "model/keyspaces/partitions.h"

namespace kvorum::node {

// The default plan divides nothing.
class PartitionPlan {
 public:
  struct Change {
    std::string keyspace;
    PartitionRange before;
    PartitionRange after;
  };

  // Each request is "KEYSPACE=COUNT", with a name or a number. Their order does not matter.
  // An error begins with the request that caused it.
  static Result<PartitionPlan> make(const KeyspaceTable& table,
                                    const std::vector<std::string>& requests);

  const std::vector<Change>& changes() const { return changes_; }
  void apply(KeyspaceTable& table) const;
  std::optional<kv::Division> division_of(PartitionId parent) const;
  // For Origin::backup. It differs between plans, so that their nodes do not bootstrap together.
  std::uint64_t origin_id(std::uint64_t backup_id) const;

 private:
  std::vector<Change> changes_;  // ascending by keyspace id
};

}  // namespace kvorum::node
