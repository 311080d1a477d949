// For tests: the query module and the modules that it uses. No partition has a leader.
#pragma once

#include "node/base/cluster/test_metadata.h"
#include "node/replication/query/module.h"
#include "node/replication/scripts/module.h"

namespace kvorum::node {

struct QueryFixture : ClusterFixture {
  void SetUp() override {
    form();
    ASSERT_TRUE(ordered.lifecycle.open(kMetaPartition, *storage));
    ASSERT_TRUE(ordered.lifecycle.open_cataloged(*storage));
    ASSERT_TRUE(leaderless.replica.open(*storage, now()));
    leaderless.replica.configure(cluster.metadata.keyspaces(), now());
    ASSERT_TRUE(auth.users.open(*storage));
    auth.logins.on_connect(session);
  }

  DiskBudget disk{runtime};
  MemoryBudget memory{runtime};
  Partitions partitions;
  AuthModule auth{{runtime, sessions, pipeline, handlers, meta, cluster}};
  OrderedModule ordered{
      {runtime, sessions, pipeline, handlers, disk, memory, meta, partitions, cluster, auth}};
  ScriptsModule scripts{runtime, sessions, partitions, cluster, ordered};
  LeaderlessModule leaderless{
      {runtime, sessions, pipeline, handlers, meta, cluster, scripts.cache}};
  QueryModule query{{runtime, sessions, memory, partitions, cluster, auth, ordered, leaderless}};
};

}  // namespace kvorum::node
