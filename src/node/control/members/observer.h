// Gathers the ClusterView: sends this node's MemberReport, and keeps those of the others.
#pragma once

#include "node/base/cluster/module.h"
#include "node/base/cluster/peer_reports.h"
#include "node/base/runtime.h"
#include "node/control/members/silence_clocks.h"
#include "node/control/planning/cluster_view.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/partitions.h"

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
