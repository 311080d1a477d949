// Leader leases in a run: their invariant, and faults at the moments when it is most at risk.
#pragma once

#include <vector>

#include "model/fault.h"
#include "sim/engine/load.h"

namespace kvorum::sim {

class Leases final : public Load {
 public:
  explicit Leases(World& world) : Load(world, "lease faults") {}

  // Starts the faults, which come every `lease_fault_ms` on average.
  void start() override;
  void on_faults_end() override { stop(); }
  void on_disaster() override { stop(); }
  // After a turn of this server: fails the run if it leads a partition of which an earlier leader
  // still has a lease.
  void on_iteration(const Server& server) override;

 private:
  void inject_fault();
  // Each lets another node become leader while the old one does not hear of it.
  void delay_replies(NodeId leader);
  void restart_voters(NodeId leader, const std::vector<NodeId>& followers);
  void transfer(NodeId leader, NodeId target);
  // These affect one direction, for a second. Node 0 stands for all other nodes.
  void drop_messages(NodeId from, NodeId to);
  void delay_messages(NodeId to, Duration delay);
};

}  // namespace kvorum::sim
