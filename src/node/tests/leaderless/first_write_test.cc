#include <gmock/gmock.h>
#include <gtest/gtest.h>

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
