// Leases in a run: their invariants, and faults at the moments when those are most at risk.
#pragma once

#include <cstdint>
#include <vector>

#include "model/cluster/fault.h"
#include "sim/engine/load.h"

namespace kvorum::sim {

class Leases final : public Load {
 public:
  explicit Leases(World& world) : Load(world, "lease faults") {}

  // Starts the faults, which come every `lease_fault_ms` on average, and the changes of
  // leaseholders=.
  void start() override;
  void on_faults_end() override { stop(); }
  void on_disaster() override { stop(); }
  void on_iteration(const Server& server) override;
  void report(Outcome& outcome) override;

 private:
  // Fails the run if the server leads a partition of which an earlier leader still has a lease.
  void check_leader(const Server& server);
  // Fails it if a follower with a valid lease lacks an entry that any node has committed.
  void check_leaseholders(PartitionId id);
  void change_leaseholders();
  void inject_fault();
  // Each lets another node become leader while the old one does not hear of it.
  void delay_replies(NodeId leader);
  void restart_voters(NodeId leader, const std::vector<NodeId>& followers);
  void transfer(NodeId leader, NodeId target);
  // These affect one direction, for a second. Node 0 stands for all other nodes.
  void drop_messages(NodeId from, NodeId to);
  void delay_messages(NodeId to, Duration delay);

  std::uint64_t leaseholders_checked_ = 0;
};

}  // namespace kvorum::sim
