// Compares what nodes answer with the placement that they have applied. A node that lacks a vote is
// not ready, and one that knows of three replicas refuses w=3. The writes that succeed expire.
// No node may say that nodes can stop without which a partition has no majority running.
// A replica that was arriving becomes resident only after it has had a vote.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <set>
#include <utility>

#include "sim/engine/load.h"
#include "sim/loads/cluster/cluster_load.h"

namespace kvorum::sim {

class PlacementProbes final : public Load {
 public:
  explicit PlacementProbes(World& world)
      : Load(world, "placement probes", world.load<ClusterLoad>().caller_of_main()) {}

  void start() override;
  void on_iteration(const Server& server) override;
  void check() override;

 private:
  using Condition = std::function<bool(const Server&)>;
  struct Probe {
    NodeId node;
    Condition condition;
    bool has_held;
  };

  // Calls `done` only if the condition holds from now until the reply.
  void ask(const Server& server, const Caller::Args& args, const Condition& condition,
           const Caller::Done& done);
  void probe_readiness(const Server& server);
  void probe_level();
  void probe_stop();
  void follow_copies(const Server& server);

  Prng stop_random_ = chance_of(options_.seed, "stop probes");
  std::list<Probe> open_;
  std::map<PartitionId, std::uint64_t> numbers_;  // the newest placement, by first partition
  std::set<std::pair<PartitionId, NodeId>> incomplete_;
};

}  // namespace kvorum::sim
