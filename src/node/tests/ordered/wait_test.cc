// WAIT blocks until enough other nodes have the connection's writes.
#include <gmock/gmock.h>

#include "node/tests/test_client.h"

namespace kvorum::node::wait_test {
namespace {

using testing::ElementsAre;
using testing::StartsWith;

struct WaitTest : testing::Test {
  void SetUp() override { cluster.run_for(1s); }

  TestCluster cluster{3};
  std::uint32_t leader = cluster.wait_leader();
  std::uint32_t follower = leader % 3 + 1;
  std::uint32_t other = follower % 3 + 1;
};

TEST_F(WaitTest, CountsAllReplicasFromAnyNodeWithoutWaitingForAHeartbeat) {
  for (const std::string keyspace : {"main", "fast"}) {
    for (const auto at : {leader, follower}) {
      TestClient client(cluster, at, keyspace);
      EXPECT_EQ(client.ask("WAIT 2 0"), "2") << "it has written nothing";
      const auto began = cluster.now().mono;
      EXPECT_THAT(client.packet({"MSET a 1 b 2 c 3 a 4", "WAIT 2 0", "GET a"}),
                  ElementsAre("OK", "2", "\"4\""));
      EXPECT_LT(cluster.now().mono - began, 40ms) << keyspace;
    }
  }
}

TEST_F(WaitTest, ReturnsTheCountAtTheTimeout) {
  TestClient client(cluster, follower, "main");
  cluster.deaf.emplace(NodeId(other), PartitionId(1));
  ASSERT_EQ(client.ask("SET k v"), "OK");
  const auto began = cluster.now().mono;
  EXPECT_EQ(client.ask("WAIT 1 0"), "1");
  EXPECT_EQ(client.ask("WAIT 2 230"), "1");
  EXPECT_GE(cluster.now().mono - began, 230ms);
  EXPECT_LT(cluster.now().mono - began, 250ms);
}

TEST_F(WaitTest, WithoutATimeoutLastsUntilAReplicaReturns) {
  for (const std::string keyspace : {"main", "fast"}) {
    TestClient client(cluster, follower, keyspace);
    cluster.isolate(other);
    ASSERT_EQ(client.ask("SET k v"), "OK");
    const auto replies = client.count();
    client.send("WAIT 2 0");
    cluster.run_for(8s);  // longer than the request timeout
    EXPECT_EQ(client.count(), replies);
    cluster.heal();
    ASSERT_TRUE(cluster.run_until([&] { return client.count() > replies; }, 60s)) << keyspace;
    EXPECT_EQ(client.last(), "2");
  }
}

TEST_F(WaitTest, CoversEarlierWritesToOtherKeyspacesButNotThoseOfOtherClients) {
  TestClient client(cluster, leader, "main");
  TestClient finished(cluster, leader, "main");
  ASSERT_THAT(finished.packet({"SET k 1", "WAIT 2 0"}), ElementsAre("OK", "2"));
  cluster.deaf.emplace(NodeId(other), PartitionId(1));
  EXPECT_THAT(client.packet({"SET k 2", "SELECT fast", "KV.AT all SET k 3", "WAIT 2 100"}),
              ElementsAre("OK", "OK", "OK", "1"));
  EXPECT_EQ(finished.ask("WAIT 2 100"), "2");
}

TEST_F(WaitTest, EndsWithUnblockAndShutdown) {
  TestClient client(cluster, follower, "main");
  const auto id = client.ask("CLIENT ID");
  client.send("WAIT 3 0");
  EXPECT_EQ(cluster.ask(follower, "CLIENT UNBLOCK " + id + " ERROR"), "1");
  cluster.run_for(10ms);
  EXPECT_THAT(client.last(), StartsWith("-UNBLOCKED"));
  client.send("WAIT 3 0");
  auto& node = *cluster.node(follower).node;
  node.begin_shutdown(cluster.now());
  EXPECT_TRUE(cluster.run_until([&] { return node.idle(); }));
  EXPECT_EQ(client.last(), "2");
}

TEST_F(WaitTest, RefusesBadArguments) {
  EXPECT_THAT(
      TestClient(cluster, leader).packet({"WAIT 2 -1", "WAIT 2 x", "WAIT all 1"}),
      ElementsAre("-ERR timeout is negative", "-ERR timeout is not an integer or out of range",
                  "-ERR value is not an integer or out of range"));
}

}  // namespace
}  // namespace kvorum::node::wait_test
