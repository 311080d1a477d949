// KV.STATUS: one line of key:value fields for the node, each partition and each peer, then notes
// for the operator.
#pragma once

#include <string>

#include "node/auth/user_store.h"
#include "node/cluster/clock.h"
#include "node/cluster/membership.h"
#include "node/cluster/metadata.h"
#include "node/cluster/quorum_health.h"
#include "node/cluster/version_gate.h"
#include "node/leaderless/fencing.h"
#include "node/leaderless/leaderless.h"
#include "node/members/members_command.h"
#include "node/ordered/partitions.h"
#include "node/ordered/voter_recovery.h"
#include "node/resources/disk_budget.h"
#include "node/resources/memory_budget.h"
#include "node/runtime.h"
#include "node/session/sessions.h"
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
    const QuorumHealth& health;
    const VersionGate& version;
    UserStore& users;
    Partitions& partitions;
    const VoterRecovery& voter_recovery;
    Leaderless& leaderless;
    const Fencing& fencing;
    const MembersCommand& members;
    Sessions& sessions;
  };

  explicit Status(const Deps& deps) : deps_(deps) {}

  std::string text() const;

 private:
  std::string peer_lines(const raft::Raft& raft) const;
  std::string notes() const;

  Deps deps_;
};

}  // namespace kvorum::node
