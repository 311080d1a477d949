// Builds the parts of query/.
#pragma once

#include "node/base/auth/module.h"
#include "node/base/cluster/module.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/base/session/sessions.h"
#include "node/replication/leaderless/module.h"
#include "node/replication/ordered/module.h"
#include "node/replication/ordered/partitions.h"
#include "node/replication/query/indexer.h"
#include "node/replication/query/local_reader.h"
#include "node/replication/query/query_server.h"
#include "node/replication/query/scatter_read.h"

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
  Indexer indexer;
  ScatterRead::Deps scatter_reads;
  QueryServer server;
};

}  // namespace kvorum::node
