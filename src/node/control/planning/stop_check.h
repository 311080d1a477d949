// What can-stop has learned by asking every node, and its translation for status::assess_stop(). A
// node counts only if it has just reported that it is able to.
#pragma once

#include <map>
#include <vector>

#include "health/stop_verdict.h"
#include "model/keyspaces/keyspace.h"
#include "node/control/planning/cluster_view.h"

namespace kvorum::node {

// What a node reports about itself when it is asked.
struct NodeCondition {
  struct Replica {
    NodeId leader;
    Term term;
    status::Condition defect = status::Condition::kReady;
    // Only at the leader: the voters of each configuration that may be in effect.
    std::vector<std::vector<NodeId>> voter_sets = {};

    friend bool operator==(const Replica&, const Replica&) = default;
  };

  std::uint64_t table_version = 0;
  status::Condition defect = status::Condition::kReady;
  bool has_full_disk = false;
  std::vector<NodeId> links;                // to the peers that answer
  std::map<PartitionId, Replica> replicas;  // of ordered partitions and group 0

  friend bool operator==(const NodeCondition&, const NodeCondition&) = default;
};

struct StopSurvey {
  const KeyspaceTable& table;
  const ClusterView& view;
  std::map<NodeId, NodeCondition> conditions = {};
  std::vector<NodeId> stalled = {};  // their disks
  status::UserLevels user_levels = {};
};

struct StopQuestion {
  std::vector<NodeId> nodes;
  bool ignores_full_disks = false;
  // A quorum that needs all of its members even in a healthy cluster may lack one.
  bool ignores_unavoidable = false;
};

status::HealthFacts facts_of(const StopSurvey& survey, bool ignores_full_disks);
status::StopVerdict check_stop(const StopSurvey& survey, const StopQuestion& question);

}  // namespace kvorum::node
