// Spreads the leaders of each ordered keyspace evenly over the voters. The node that leads most of
// a keyspace's partitions gives some to the one that leads fewest. In a placed keyspace, those two
// may share no partition, so each leader compares itself with its followers. All placed
// keyspaces with one partition are balanced together.
#pragma once

#include <map>
#include <vector>

#include "model/keyspace.h"
#include "node/cluster/membership.h"
#include "node/cluster/metadata.h"
#include "node/ordered/group_directory.h"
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
    const GroupDirectory& groups;
  };

  explicit LeaderBalancer(const Deps& deps) : deps_(deps) {}

  // This node has asked to lead the partition, and keeps it until the election after that.
  void pin(const Partition& partition);
  void tick();

 private:
  struct Tenure {
    Term term;
    Instant since;
    Term pinned_through;
  };

  void balance(const std::vector<PartitionId>& ids, bool is_placed);
  void balance_placed(const std::vector<PartitionId>& ids,
                      const std::map<NodeId, std::size_t>& led);
  bool transfer(PartitionId id, NodeId target);

  Deps deps_;
  std::map<PartitionId, Tenure> tenures_;
};

}  // namespace kvorum::node
