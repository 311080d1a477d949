// Builds the parts of leaderless/.
#pragma once

#include "node/cluster/metadata_group.h"
#include "node/cluster/module.h"
#include "node/leaderless/coordinator.h"
#include "node/leaderless/fencing.h"
#include "node/leaderless/leaderless.h"
#include "node/leaderless/operation.h"
#include "node/leaderless/session_tokens.h"
#include "node/runtime.h"
#include "node/scripts/cache.h"
#include "node/session/handlers.h"
#include "node/session/pipeline.h"
#include "node/session/sessions.h"

namespace kvorum::node {

struct LeaderlessModule {
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    Handlers& handlers;
    MetadataGroup& meta;
    ClusterModule& cluster;
    ScriptCache& scripts;
  };

  explicit LeaderlessModule(const Deps& deps);
  LeaderlessModule(const LeaderlessModule&) = delete;  // its parts refer to one another

  Leaderless replica;
  Fencing fencing;
  SessionTokens tokens;
  LeaderlessOperation::Deps operations;
  Coordinator coordinator;
};

}  // namespace kvorum::node
