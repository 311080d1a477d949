#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/cluster/meta.h"
#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node::dropped_keyspace_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

struct DroppedKeyspaceTest : testing::Test {
  void SetUp() override {
    cluster.wait_leader();
    ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE scratch ordered"), "OK");
  }
  TestCluster cluster{3};
};

TEST_F(DroppedKeyspaceTest, ItsNumberIsReusedOnlyOnRequest) {
  const auto create = [&](const std::string& name, const std::string& options = "") {
    EXPECT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE " + name + options), "OK");
    return cluster.ask(1, "KV.KEYSPACE DESCRIBE " + name);
  };
  ASSERT_THAT(create("db3"), HasSubstr("\"id\" 3 "));
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE DROP db3"), "OK");
  EXPECT_THAT(create("orders"), HasSubstr("\"id\" 4 "));
  ASSERT_THAT(create("trial", " id=17"), HasSubstr("\"id\" 17 "));
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE DROP trial"), "OK");
  EXPECT_THAT(create("payroll"), HasSubstr("\"id\" 18 "));
  EXPECT_THAT(create("again", " id=17"), HasSubstr("\"id\" 17 "));
  EXPECT_THAT(create("db3"), HasSubstr("\"id\" 3 "));
}

TEST_F(DroppedKeyspaceTest, LeadIsRefused) {
  TestClient client(cluster, 1, "scratch");
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE DROP scratch"), "OK");
  EXPECT_THAT(client.ask("KV.LEAD"), HasSubstr("keyspace was dropped"));
}

TEST_F(DroppedKeyspaceTest, BlockedClientIsRefusedIfItsDatabaseIsCreatedAgainAtOnce) {
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE db9 ordered"), "OK");
  const auto leader = cluster.node(1).node->group(kMetaPartition)->leader().value();
  const auto follower = leader % 3 + 1;
  TestClient client(cluster, follower, "db9");
  client.send("BLPOP k 0");
  cluster.run_for(2s);

  // The follower applies both changes together.
  cluster.deaf.insert({NodeId(follower), kMetaPartition});
  for (const auto* line : {"KV.KEYSPACE DROP db9", "KV.KEYSPACE CREATE db9 ordered"}) {
    cluster.send(leader, cluster.connect(leader), words(line));
    cluster.run_for(100ms);
  }
  cluster.deaf.clear();
  ASSERT_TRUE(cluster.run_until([&] { return client.last() != "OK"; }));
  EXPECT_THAT(client.last(), HasSubstr("keyspace was dropped"));
}

TEST_F(DroppedKeyspaceTest, WaitingWatchIsRefused) {
  TestClient client(cluster, 1, "scratch");
  // WATCH stays in the queue while the client does not read.
  auto& node = cluster.node(1);
  node.connections->full.insert(client.conn());
  client.send("WATCH k");
  client.send("PING");
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE DROP scratch"), "OK");
  node.connections->full.clear();
  node.node->room(client.conn(), cluster.now());
  cluster.run_for(1s);
  EXPECT_THAT(cluster.replies(1, client.conn()),
              ElementsAre("OK", HasSubstr("keyspace was dropped"), "PONG"));
}

}  // namespace
}  // namespace kvorum::node::dropped_keyspace_test
