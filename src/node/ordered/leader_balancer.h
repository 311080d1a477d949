// Spreads the leaders of each ordered keyspace evenly over the voters. The node that leads most of
// a keyspace's partitions gives some to the one that leads fewest.
#pragma once

#include <map>

#include "model/keyspace.h"
#include "node/cluster/membership.h"
#include "node/cluster/metadata.h"
#include "node/ordered/partitions.h"
#include "node/ordered/reconfigurer.h"
#include "node/runtime.h"

namespace kvorum::node {

class LeaderBalancer {
 public:
  struct Deps {
    Runtime& runtime;
    const Membership& membership;
    const Metadata& metadata;
    Partitions& partitions;
    const Reconfigurer& reconfigurer;
  };

  explicit LeaderBalancer(const Deps& deps) : deps_(deps) {}

  // This node has asked to lead the partition, and keeps it until the election after that.
  void pin(PartitionId id);
  void tick();

 private:
  struct Tenure {
    Term term;
    Instant since;
    Term pinned_through;
  };

  void balance(const Keyspace& keyspace);
  bool transfer(PartitionId id, NodeId target);

  Deps deps_;
  std::map<PartitionId, Tenure> tenures_;
};

}  // namespace kvorum::node
