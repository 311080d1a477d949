// Gathers the ClusterView: sends this node's MemberReport, and keeps those of the others.
#pragma once

#include "node/cluster/module.h"
#include "node/cluster/peer_reports.h"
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

  explicit ClusterObserver(const Deps& deps);

  void send_report();
  void on_report(NodeId from, ByteView encoded);
  ClusterView view() const;
  const SilenceClocks& clocks() const { return deps_.clocks; }
  // Whether the member list lacks this node's zone, and can store it.
  bool has_new_zone() const;

 private:
  MemberReport own_report() const;
  void add_voteless(const raft::Config& config, ClusterView& view) const;

  Deps deps_;
  PeerReports<MemberReport> reports_;
};

}  // namespace kvorum::node
