// Destroys a majority of the voters in the middle of metadata changes, and recovers the cluster
// through KV.RECOVER, as `kvorum recover` does. One complete run must give a working cluster. No
// other faults happen in between.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/control/members/replica_choice.h"
#include "sim/loads/membership/operator.h"

namespace kvorum::sim {

class Disaster {
 public:
  explicit Disaster(World& world);

  // Chooses a voter that survives with all its data. False if there is none right now.
  bool choose_survivor();
  // These run the simulation.
  void strike();
  void recover();
  // At rest: the corrupted value is gone if its replica was quarantined and a sound one survived.
  void check_repairs();

  const std::map<std::string, std::uint64_t>& counts() const { return counts_; }

 private:
  using Surveys = std::vector<node::Survey>;

  std::vector<NodeId> choose_victims();
  std::vector<NodeId> survivors();
  // Empty if the step failed.
  Surveys run_step(Caller::Args args);
  Surveys settled_survey();
  Surveys prepare(const std::string& id, const std::vector<NodeId>& nodes);
  void interrupt(const node::RecoveryPlan& plan);
  void run_tool(const node::RecoveryPlan& plan);
  void record_loss(const KeyspaceTable& table);
  node::ReplicaChoice choose_replicas(const Surveys& frozen);
  Surveys apply_choice(const std::string& id, const node::ReplicaChoice& choice);
  void note_repairs(const Surveys& frozen);
  void check_emptied(const node::RecoveryPlan& plan, const node::ReplicaChoice& choice);
  void give_up(const char* step);

  Caller& caller_;
  Cluster& cluster_;
  Nemesis& nemesis_;
  Operator& operator_;
  Prng random_;
  NodeId survivor_;
  Loss& loss_;
  std::vector<PartitionId> repairable_;
  std::string last_error_;
  std::map<std::string, std::uint64_t> counts_;
};

}  // namespace kvorum::sim
