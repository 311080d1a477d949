// Builds the parts of dispatch/.
#pragma once

#include "node/base/auth/module.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/handlers.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/sessions.h"
#include "node/dispatch/client_commands.h"
#include "node/dispatch/command_builder.h"
#include "node/dispatch/consistency_commands.h"
#include "node/dispatch/dispatcher.h"
#include "node/dispatch/feed_commands.h"
#include "node/dispatch/levels.h"
#include "node/dispatch/metadata_wait.h"
#include "node/dispatch/once_builder.h"
#include "node/dispatch/once_refusals.h"
#include "node/dispatch/replica_admission.h"
#include "node/dispatch/replica_waits.h"
#include "node/dispatch/router.h"
#include "node/dispatch/transaction_builder.h"
#include "node/features/admission/admission.h"
#include "node/features/advisor/sampler.h"
#include "node/features/blocking/module.h"
#include "node/features/forwarding/module.h"
#include "node/features/pubsub/module.h"
#include "node/replication/leaderless/module.h"
#include "node/replication/ordered/module.h"
#include "node/replication/ordered/partitions.h"
#include "node/replication/query/module.h"

namespace kvorum::node {

struct DispatchModule {
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    Handlers& handlers;
    Admission& admission;
    Partitions& partitions;
    ClusterModule& cluster;
    AuthModule& auth;
    OrderedModule& ordered;
    ScriptsModule& scripts;
    BlockingModule& blocking;
    LeaderlessModule& leaderless;
    QueryModule& query;
    PubSubModule& pubsub;
    EvictionModule& eviction;
    Sampler& sampler;
    ClusterPort& cluster_port;
    ForwardingModule& forwarding;
  };

  explicit DispatchModule(const Deps& deps);
  DispatchModule(const DispatchModule&) = delete;  // its parts refer to one another

  Levels levels;
  Router router;
  CommandBuilder builder;
  TransactionBuilder transactions;
  OnceBuilder once;
  OnceRefusals once_refusals;
  FeedCommands feeds;
  ReplicaAdmission replica;
  CommandMonitor monitor;
  AdmissionBatch batch;
  MetadataWait metadata_wait;
  Dispatcher dispatcher;
  ConsistencyCommands consistency_commands;
  ReplicaWaits replica_waits;
  ClientCommands client_commands;
};

}  // namespace kvorum::node
