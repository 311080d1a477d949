// Builds the parts of members/.
#pragma once

#include "node/auth/peer_access.h"
#include "node/cluster/module.h"
#include "node/leaderless/module.h"
#include "node/members/controller.h"
#include "node/members/members_command.h"
#include "node/members/observer.h"
#include "node/members/recovery.h"
#include "node/members/rollback_guard.h"
#include "node/members/silence_monitor.h"
#include "node/members/stop_command.h"
#include "node/ordered/partitions.h"
#include "node/runtime.h"
#include "node/session/handlers.h"

namespace kvorum::node {

struct MembersModule {
  struct Deps {
    Runtime& runtime;
    Handlers& handlers;
    Partitions& partitions;
    OrderedModule& ordered;
    ClusterModule& cluster;
    const PeerAccess& peer_access;
    LeaderlessModule& leaderless;
  };

  explicit MembersModule(const Deps& deps);
  MembersModule(const MembersModule&) = delete;  // its parts refer to one another

  bool is_recovering() const { return recovery.is_frozen() || completion.is_pending(); }
  void tick();
  // Returns false if the query is not for this module.
  bool on_query(const Query& query);

  SilenceMonitor silence;
  ClusterObserver observer;
  MemberController controller;
  MembersCommand command;
  StopCommand stop;
  RecoveryCompletion completion;
  Recovery recovery;
  RollbackGuard rollback;
};

}  // namespace kvorum::node
