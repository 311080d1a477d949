// Builds the parts of members/.
#pragma once

#include "node/base/auth/peer_access.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/handlers.h"
#include "node/control/members/controller.h"
#include "node/control/members/copy_guard.h"
#include "node/control/members/members_command.h"
#include "node/control/members/observer.h"
#include "node/control/members/recovery.h"
#include "node/control/members/rollback_guard.h"
#include "node/control/members/silence_monitor.h"
#include "node/control/members/stop_command.h"
#include "node/replication/leaderless/module.h"
#include "node/replication/ordered/partitions.h"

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
  RollbackGuard rollback;
  CopyGuard copy;
  Recovery recovery;
};

}  // namespace kvorum::node
