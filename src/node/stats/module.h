// Builds the parts of stats/, except Statistics, which the pipeline needs first.
#pragma once

#include "node/admission/admission.h"
#include "node/auth/module.h"
#include "node/cluster/module.h"
#include "node/dispatch/module.h"
#include "node/leaderless/module.h"
#include "node/members/module.h"
#include "node/ordered/module.h"
#include "node/ordered/partitions.h"
#include "node/pubsub/module.h"
#include "node/resources/disk_budget.h"
#include "node/resources/memory_budget.h"
#include "node/runtime.h"
#include "node/session/handlers.h"
#include "node/session/sessions.h"
#include "node/stats/catch_up_meter.h"
#include "node/stats/cluster_health.h"
#include "node/stats/config_command.h"
#include "node/stats/info.h"
#include "node/stats/readiness.h"
#include "node/stats/saves.h"
#include "node/stats/script_commands.h"
#include "node/stats/statistics.h"
#include "node/stats/status.h"
#include "node/stats/topology.h"
#include "node/stats/vitals.h"

namespace kvorum::node {

struct StatsModule {
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Handlers& handlers;
    DiskBudget& disk;
    MemoryBudget& memory;
    Partitions& partitions;
    Statistics& statistics;
    ClusterModule& cluster;
    AuthModule& auth;
    OrderedModule& ordered;
    LeaderlessModule& leaderless;
    MembersModule& members;
    Admission& admission;
    DispatchModule& dispatch;
    PubSubModule& pubsub;
    EvictionModule& eviction;
    StalenessMeter& staleness;
    const SlotMap& slots;
  };

  explicit StatsModule(const Deps& deps);
  StatsModule(const StatsModule&) = delete;  // its parts refer to one another

  Readiness readiness;
  CatchUpMeter catch_ups;
  VitalsSampler vitals;
  ClusterHealth health;
  Topology topology;
  Saves saves;
  Info info;
  Status status;
  ConfigCommand config;
  ScriptNodeCommands script_commands;

 private:
  void bind(const Deps& deps);
};

}  // namespace kvorum::node
