// Builds the parts of advisor/.
#pragma once

#include "node/advisor/advise_command.h"
#include "node/advisor/sampler.h"
#include "node/cluster/module.h"
#include "node/leaderless/module.h"
#include "node/ordered/partitions.h"
#include "node/runtime.h"
#include "node/session/handlers.h"
#include "node/session/sessions.h"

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
