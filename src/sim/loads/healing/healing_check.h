// Compares a cluster with what healing promises, given the faults that a history has caused.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "raft/raft.h"
#include "sim/engine/cluster.h"

namespace kvorum::sim {

struct HistoryFaults {
  bool works(NodeId node) const {
    return !down.contains(node) && !stalled.contains(node) && !cut_off.contains(node);
  }

  std::set<NodeId> down;
  std::set<NodeId> stalled;
  std::set<NodeId> cut_off;
  std::map<NodeId, Instant> first_fault;
  NodeId leaving;
  bool only_losses = true;  // no node has returned or is leaving, and no single link has failed
};

class HealingCheck {
 public:
  // The cluster must be at rest.
  HealingCheck(Cluster& cluster, const HistoryFaults& faults);

  // Each of these describes a violation, or returns an empty string.
  std::string observe();  // the invariants; call it every few milliseconds
  std::string find_stopped() const;
  // A group other than `except` that would have no majority without the node.
  std::string find_dependent(NodeId node, PartitionId except) const;
  std::string find_unhealed() const;  // among the groups that run
  std::string find_shrunken() const;
  std::string find_moved() const;
  std::string find_excess_copies(std::size_t per_failed_replica) const;

  // Group 0 runs, and at most a third of the members are silent.
  bool can_heal() const;
  // The replica of a working leader with a working majority; null if there is none.
  const raft::Raft* running_group(PartitionId id) const;

 private:
  struct Group {
    std::vector<NodeId> first_voters;
    std::set<NodeId> holders;
    std::size_t copies = 0;
    Instant ran_at;
  };

  bool has_majority(const std::vector<NodeId>& voters) const;
  bool can_take_over(NodeId node, const std::vector<NodeId>& others, std::size_t size) const;
  std::string observe(PartitionId id, Group& group);

  Cluster& cluster_;
  const HistoryFaults& faults_;
  std::map<PartitionId, Group> groups_;
};

}  // namespace kvorum::sim
