// Builds and drives the parts of sentinel/.
#pragma once

#include <functional>

#include "node/base/auth/authorizer.h"
#include "node/base/cluster/module.h"
#include "node/dispatch/module.h"
#include "node/replication/ordered/partitions.h"
#include "node/reporting/sentinel/departure.h"
#include "node/reporting/sentinel/events.h"
#include "node/reporting/sentinel/monitor.h"
#include "node/reporting/sentinel/primary.h"
#include "node/reporting/sentinel/sentinel_command.h"
#include "node/reporting/sentinel/sentinel_port.h"
#include "node/reporting/sentinel/stand_in.h"
#include "node/reporting/sentinel/stranded_clients.h"
#include "node/reporting/stats/readiness.h"

namespace kvorum::node {

class FailoverModule {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    Handlers& handlers;
    Partitions& partitions;
    ClusterModule& cluster;
    Authorizer& authorizer;
    DispatchModule& dispatch;
    const Readiness& readiness;
    const GroupDirectory& groups;
  };

  explicit FailoverModule(const Deps& deps);
  FailoverModule(const FailoverModule&) = delete;  // its parts refer to one another

  void on_message(const Query& query, const Heartbeat& heartbeat);
  void on_metadata();
  void on_disconnect(ConnId conn);
  // Calls `done` when clients have had their chance to move, which may be at once.
  void begin_shutdown(std::function<void()> done);
  // The longest that this can still take.
  Duration shutdown_delay() const {
    return departure_.in_progress() ? Departure::kHandoverTimeout + Departure::kMovingTimeout : 0s;
  }

  void drain();

 private:
  NodeId main_leader() const;

  Deps deps_;
  NodeMonitor monitor_;
  Primary primary_;
  SentinelEvents events_;
  SentinelCommand command_;
  SentinelPort port_;
  StrandedClients stranded_;
  StandIn stand_in_;
  Departure departure_;
  bool changed_ = false;
  bool has_new_metadata_ = true;
};

}  // namespace kvorum::node
