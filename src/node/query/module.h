// Builds the parts of query/.
#pragma once

#include "node/auth/module.h"
#include "node/cluster/module.h"
#include "node/leaderless/module.h"
#include "node/ordered/module.h"
#include "node/ordered/partitions.h"
#include "node/query/local_reader.h"
#include "node/query/query_server.h"
#include "node/query/scatter_read.h"
#include "node/resources/memory_budget.h"
#include "node/runtime.h"
#include "node/session/sessions.h"

namespace kvorum::node {

struct QueryModule {
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    MemoryBudget& memory;
    Partitions& partitions;
    ClusterModule& cluster;
    AuthModule& auth;
    OrderedModule& ordered;
    LeaderlessModule& leaderless;
  };

  explicit QueryModule(const Deps& deps);
  QueryModule(const QueryModule&) = delete;  // its parts refer to one another

  LocalReader reader;
  ScatterRead::Deps scatter_reads;
  QueryServer server;
};

}  // namespace kvorum::node
