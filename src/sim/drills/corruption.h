// Changes one value in the memory of one follower, once in a run. No client reads that value. The
// cluster comes to rest only when the replicas are equal again.
#pragma once

#include "sim/engine/load.h"
#include "sim/loads/cluster/cluster_load.h"

namespace kvorum::sim {

// Whether a running node has the corrupted value in its replica of the partition.
bool holds_corrupted_value(const Server& server, PartitionId id);

class Corruption final : public Load {
 public:
  explicit Corruption(World& world)
      : Load(world, "corruption", world.load<ClusterLoad>().caller_of_main()) {}

  void start() override;
  void on_faults_end() override;
  void report(Outcome& outcome) override;

 private:
  void attempt();
  void retry();
  void keep_replica(NodeId node);
  bool lost_second_replica() const;

  PartitionId partition_;
  NodeId victim_;
  bool has_struck_ = false;
  bool has_broken_tie_ = false;
};

}  // namespace kvorum::sim
