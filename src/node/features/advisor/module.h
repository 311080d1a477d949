// Builds the parts of advisor/.
#pragma once

#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/handlers.h"
#include "node/base/session/sessions.h"
#include "node/features/advisor/advise_command.h"
#include "node/features/advisor/sampler.h"
#include "node/replication/leaderless/module.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

struct AdvisorModule {
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Handlers& handlers;
    const Partitions& partitions;
    ClusterModule& cluster;
    LeaderlessModule& leaderless;
  };

  explicit AdvisorModule(const Deps& deps);
  AdvisorModule(const AdvisorModule&) = delete;  // its parts refer to one another

  Sampler sampler;
  AdviseCommand command;
};

}  // namespace kvorum::node
