// Gathers the ClusterView: sends this node's MemberReport, and keeps those of the others.
#pragma once

#include <map>

#include "node/cluster/module.h"
#include "node/leaderless/leaderless.h"
#include "node/members/silence_clocks.h"
#include "node/ordered/group_directory.h"
#include "node/ordered/partitions.h"
#include "node/planning/cluster_view.h"
#include "node/runtime.h"

namespace kvorum::node {

class ClusterObserver {
 public:
  struct Deps {
    Runtime& runtime;
    ClusterModule& cluster;
    Partitions& partitions;
    const GroupDirectory& groups;
    const Leaderless& leaderless;
    const SilenceClocks& clocks;
  };

  explicit ClusterObserver(const Deps& deps) : deps_(deps) {}

  void send_report();
  void on_report(NodeId from, ByteView encoded);
  ClusterView view() const;
  const SilenceClocks& clocks() const { return deps_.clocks; }
  // Whether the member list lacks this node's zone, and can store it.
  bool has_new_zone() const;

 private:
  struct Received {
    MemberReport report;
    Instant at;
  };

  MemberReport own_report() const;
  void add_voteless(const raft::Config& config, ClusterView& view) const;

  Deps deps_;
  std::map<NodeId, Received> reports_;
};

}  // namespace kvorum::node
