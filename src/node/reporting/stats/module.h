// Builds the parts of stats/, except Statistics, which the pipeline needs first.
#pragma once

#include "node/base/auth/module.h"
#include "node/base/cluster/module.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/base/session/handlers.h"
#include "node/base/session/sessions.h"
#include "node/control/members/module.h"
#include "node/dispatch/module.h"
#include "node/features/admission/admission.h"
#include "node/features/pubsub/module.h"
#include "node/replication/leaderless/module.h"
#include "node/replication/ordered/module.h"
#include "node/replication/ordered/partitions.h"
#include "node/reporting/stats/catch_up_meter.h"
#include "node/reporting/stats/cluster_health.h"
#include "node/reporting/stats/config_command.h"
#include "node/reporting/stats/info.h"
#include "node/reporting/stats/readiness.h"
#include "node/reporting/stats/saves.h"
#include "node/reporting/stats/script_commands.h"
#include "node/reporting/stats/statistics.h"
#include "node/reporting/stats/status.h"
#include "node/reporting/stats/topology.h"
#include "node/reporting/stats/vitals.h"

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
