// Empties the disks of all members, one after another, as an orchestrator would: before each, it
// waits only until the last node reports that it is ready. The cluster must survive that.
#pragma once

#include <vector>

#include "sim/engine/load.h"
#include "sim/loads/membership/operator.h"

namespace kvorum::sim {

class DiskReplacement final : public Load {
 public:
  explicit DiskReplacement(World& world) : Load(world, "disk replacement") {}

  void start() override { options_.replace_ms > 0 ? wait() : void(); }
  void on_faults_end() override { pause(); }
  void on_disaster() override { pause(); }
  void on_recovered() override { paused_ = false; }

 private:
  void pause();  // abandons the current round
  void wait();
  void replace_next();
  void poll(NodeId node);

  Nemesis& nemesis_ = world_.nemesis();
  const Operator& operator_ = world_.load<Operator>();
  std::vector<NodeId> remaining_;
  NodeId awaited_;  // none between rounds
  bool paused_ = false;
};

}  // namespace kvorum::sim
