// Collects the reply of KV.STATUS: the node, each partition and each peer, and notes for the
// operator.
#pragma once

#include <string>
#include <vector>

#include "health/node_status.h"
#include "node/base/auth/module.h"
#include "node/base/cluster/clock.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/version_gate.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/base/session/sessions.h"
#include "node/control/members/copy_guard.h"
#include "node/control/members/members_command.h"
#include "node/replication/leaderless/fencing.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/leadership/voter_recovery.h"
#include "node/replication/ordered/partitions.h"
#include "node/reporting/stats/cluster_health.h"
#include "raft/raft.h"

namespace kvorum::node {

class Status {
 public:
  struct Deps {
    Runtime& runtime;
    DiskBudget& disk;
    MemoryBudget& memory;
    Membership& membership;
    const Metadata& metadata;
    ClusterClock& clock;
    const ClusterHealth& health;
    const VersionGate& version;
    const AuthModule& auth;
    Partitions& partitions;
    const VoterRecovery& voter_recovery;
    Leaderless& leaderless;
    const Fencing& fencing;
    const MembersCommand& members;
    Sessions& sessions;
    const GroupDirectory& groups;
    const CopyGuard& copy;
  };

  explicit Status(const Deps& deps) : deps_(deps) {}

  status::NodeStatus collect() const;
  std::vector<std::string> configuration_notes() const;

 private:
  status::Node describe_node(const Partition& shown) const;
  status::Leaderless describe_leaderless() const;
  std::vector<status::Peer> peers(const raft::Raft& raft) const;
  std::vector<std::string> notes() const;

  Deps deps_;
};

}  // namespace kvorum::node
