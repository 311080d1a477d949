// Builds the parts of leaderless/.
#pragma once

#include "node/base/cluster/metadata_group.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/handlers.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/sessions.h"
#include "node/replication/leaderless/coordinator.h"
#include "node/replication/leaderless/fencing.h"
#include "node/replication/leaderless/first_write.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/replication/leaderless/operation.h"
#include "node/replication/leaderless/session_tokens.h"
#include "node/replication/scripts/cache.h"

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
  FirstWrite first_write;
};

}  // namespace kvorum::node
