#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/keyspace.h"
#include "node/tests/test_client.h"

namespace kvorum::node::first_write_test {
namespace {

struct FirstWriteTest : testing::Test {
  void SetUp() override {
    cluster.wait_leader();
    cluster.run_for(5s);  // the cluster version rises, and all nodes report
  }
  TestCluster cluster{3, 1, [](Options& options) { options.tracks_fast_use = true; }};
};

TEST_F(FirstWriteTest, WaitsForTheMarkAndLaterWritesNeedNoMajority) {
  TestClient first(cluster, 1);
  ASSERT_EQ(first.ask("SET k v"), "OK");
  cluster.run_for(1s);
  TestClient later(cluster, 3);
  cluster.isolate(3);
  EXPECT_EQ(later.ask("SET l v"), "OK");
}

TEST_F(FirstWriteTest, IsRefusedOnAnIsolatedNode) {
  TestClient client(cluster, 3);
  cluster.isolate(3);
  EXPECT_THAT(client.ask("SET k v"), testing::HasSubstr("first write to keyspace 'fast'"));
  cluster.heal();
  cluster.run_for(5s);
  EXPECT_EQ(client.ask("SET k v"), "OK");
}

TEST_F(FirstWriteTest, CanStopCountsTheKeyspaceOnlyOnceItIsUsed) {
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE ALTER fast w=3"), "OK");
  cluster.run_for(5s);
  EXPECT_THAT(cluster.ask(1, "KV.MEMBERS CANSTOP 2"), testing::HasSubstr("\"yes\""));
  ASSERT_EQ(TestClient(cluster, 1).ask("SET k v"), "OK");
  cluster.run_for(1s);
  EXPECT_THAT(cluster.ask(1, "KV.MEMBERS CANSTOP 2"), testing::HasSubstr("for w=3"));
}

KeyspaceUse::State stored_use(TestCluster& cluster) {
  const auto stored = cluster.node(1).node->machine(kMetaPartition)->get(kKeyspacesRowKey);
  const auto table = decode_keyspaces(stored.value()).value();
  return table.find(kFastKeyspace)->use.state;
}

void restart_every_node(TestCluster& cluster) {
  for (const std::uint32_t id : {1U, 2U, 3U}) {
    cluster.crash(id);
    cluster.start(id);
  }
  cluster.wait_leader();
  cluster.run_for(5s);
}

TEST(FastAfterAnUpgrade, IsUnusedOnlyIfAllReplicasAreEmpty) {
  using enum KeyspaceUse::State;
  for (const bool has_key : {false, true}) {
    TestCluster cluster(3, 1, [](Options& options) { options.tracks_fast_use = true; });
    cluster.old_programs = {1, 2, 3};
    restart_every_node(cluster);
    if (has_key) {
      ASSERT_EQ(TestClient(cluster, 2).ask("KV.AT all SET k v"), "OK");
      cluster.run_for(3s);
    }
    ASSERT_EQ(stored_use(cluster), kUnknown) << "the old version cannot read the record";
    cluster.old_programs.clear();
    restart_every_node(cluster);
    EXPECT_EQ(stored_use(cluster), has_key ? kUsed : kUnused);
  }
}

TEST(KeyspaceUseRecord, SurvivesTheEncodingOfTheTable) {
  using enum KeyspaceUse::State;
  KeyspaceTable table;
  auto& fast = table.add(*parse_keyspace(kFastKeyspace, {"leaderless"}, 3));
  for (const auto& use : {KeyspaceUse(), KeyspaceUse{kUnknown, {NodeId(1), NodeId(3)}},
                          KeyspaceUse{kUnused, {}}, KeyspaceUse{kUsed, {}}}) {
    fast.use = use;
    EXPECT_TRUE(decode_keyspaces(encode(table)).value().keyspaces.at(0).use == use);
  }
}

}  // namespace
}  // namespace kvorum::node::first_write_test
