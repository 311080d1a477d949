// Settings that cannot change once a data directory belongs to a cluster.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/tests/test_cluster.h"

namespace kvorum::node::fixed_settings_test {
namespace {

TEST(FixedSettings, TheValueLimitCanChangeOnlyBeforeTheBootstrap) {
  std::size_t limit = 1000;
  Options last;
  TestCluster cluster(3, 1, [&](Options& options) {
    options.kv.max_value_bytes = limit;
    last = options;
  });
  for (const std::uint32_t id : {1, 2, 3}) {
    cluster.wipe(id);
  }
  cluster.start(3);
  cluster.run_for(1s);
  cluster.crash(3);
  limit = 2000;
  for (const std::uint32_t id : {1, 2, 3}) {
    cluster.start(id);
  }
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(3, "SET k v"), "OK");
  cluster.crash(3);

  TextConnections connections;
  for (const std::size_t changed : {1000, 3000}) {
    last.kv.max_value_bytes = changed;
    const auto opened = Node::open(last, *cluster.node(3).store, connections, cluster.now());
    ASSERT_FALSE(opened.has_value());
    EXPECT_THAT(opened.error().detail, testing::HasSubstr("has max_value_bytes = 2000, and"));
  }
  cluster.start(3);
  EXPECT_EQ(cluster.ask(3, "GET k"), "\"v\"");
}

TEST(FixedSettings, AWrongValueLimitAtTheUpgradeCanBeCorrected) {
  std::size_t limit = 2000;
  TestCluster cluster(3, 1, [&](Options& options) { options.kv.max_value_bytes = limit; });
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(3, "SET k v"), "OK");
  cluster.crash(3);
  store::Batch batch;  // 0.9.0 did not record the limit
  batch.operations.emplace_back(store::PutRecord{Bytes("bootstrap-settings"), Bytes()});
  ASSERT_TRUE(cluster.node(3).store->write({&batch}));

  cluster.isolate(3);  // as the handshake does with a node that has another limit
  for (const std::size_t next : {3000, 2000}) {
    limit = next;
    cluster.crash(3);
    cluster.start(3);
    cluster.run_for(1s);
  }
  cluster.heal();
  cluster.run_for(2s);
  EXPECT_EQ(cluster.ask(3, "GET k"), "\"v\"");
}

}  // namespace
}  // namespace kvorum::node::fixed_settings_test
