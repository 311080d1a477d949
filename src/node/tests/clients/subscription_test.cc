// Subscribers at nodes that lag or have just joined.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "node/tests/test_client.h"

namespace kvorum::node::subscription_test {

using testing::ElementsAre;
using testing::HasSubstr;

struct SubscriptionTest : testing::Test {
  void SetUp() override {
    cluster.wait_leader();
    cluster.run_for(2s);
    leader = cluster.wait_leader();
    follower = leader % 3 + 1;
  }
  ConnId subscribe(std::uint32_t node, const std::string& channel) {
    const auto conn = cluster.connect(node);
    cluster.send(node, conn, {"SUBSCRIBE", channel});
    EXPECT_TRUE(cluster.run_until([&] { return !cluster.replies(node, conn).empty(); }));
    return conn;
  }
  void publish_in_log(const std::string& text, const std::string& keyspace = "main") {
    TestClient client(cluster, leader, keyspace);
    EXPECT_THAT(client.packet({"MULTI", "DEL k", "PUBLISH news " + text, "EXEC"}).back(),
                testing::StartsWith("[0 "));
  }
  std::vector<std::string> messages(std::uint32_t node, ConnId conn) {
    const auto& all = cluster.replies(node, conn);
    return {all.begin() + 1, all.end()};
  }
  bool is_closed(std::uint32_t node, ConnId conn) {
    return cluster.node(node).connections->closed.contains(conn);
  }

  TestCluster cluster{3};
  std::uint32_t leader = 0;
  std::uint32_t follower = 0;
};

TEST_F(SubscriptionTest, ANodeThatCatchesUpInTimeDeliversOnlyLaterMessages) {
  cluster.deaf.emplace(NodeId(follower), PartitionId(1));
  publish_in_log("old");
  const auto conn = cluster.connect(follower);
  cluster.send(follower, conn, {"SUBSCRIBE", "news"});
  cluster.run_for(20ms);
  cluster.deaf.clear();
  ASSERT_TRUE(cluster.run_until([&] { return !cluster.replies(follower, conn).empty(); }));
  publish_in_log("new");
  cluster.run_for(1s);
  EXPECT_THAT(messages(follower, conn), ElementsAre(HasSubstr("new\"]")));
  EXPECT_FALSE(is_closed(follower, conn));
}

TEST_F(SubscriptionTest, ABacklogDisconnectsOnlyTheNewSubscribersThatItHasMessagesFor) {
  const auto earlier = subscribe(follower, "news");
  cluster.deaf.emplace(NodeId(follower), PartitionId(1));
  publish_in_log("old");
  const auto later = subscribe(follower, "news");
  const auto unrelated = subscribe(follower, "weather");
  cluster.deaf.clear();
  cluster.run_for(2s);
  EXPECT_THAT(messages(follower, earlier), ElementsAre(HasSubstr("old")));
  EXPECT_THAT(messages(follower, later), ElementsAre());
  EXPECT_TRUE(is_closed(follower, later));
  EXPECT_FALSE(is_closed(follower, earlier) || is_closed(follower, unrelated));
}

TEST_F(SubscriptionTest, AKeyspaceThatTheNodeDidNotKnowDeliversNoOldMessage) {
  cluster.isolate(follower);
  cluster.run_for(3s);
  ASSERT_THAT(cluster.ask(leader, "KV.KEYSPACE CREATE later"), HasSubstr("is committed"));
  publish_in_log("old", "later");
  const auto conn = subscribe(follower, "news");
  cluster.heal();
  cluster.run_for(3s);
  EXPECT_THAT(messages(follower, conn), ElementsAre());
}

TEST_F(SubscriptionTest, AMessageOfANodeThatDidNotKnowTheNewMemberIsReportedAsLost) {
  cluster.isolate(follower);
  cluster.run_for(3s);
  cluster.ask(leader, "KV.MEMBERS ADD host4 1 2");
  const auto stored = cluster.node(leader).node->machine(kMetaPartition)->get(kKeyspacesRowKey);
  cluster.admit(4, decode_keyspaces(stored.value_or(Bytes())).value_or(KeyspaceTable()).members);
  cluster.isolate(follower);
  cluster.run_for(3s);
  const auto conn = subscribe(4, "news");
  ASSERT_EQ(cluster.ask(follower, "PUBLISH news missed"), "0");
  ASSERT_FALSE(is_closed(4, conn));
  cluster.heal();
  EXPECT_TRUE(cluster.run_until([&] { return is_closed(4, conn); }));
}

TEST_F(SubscriptionTest, APublisherThatReturnsReachesSubscribersWhoCameMeanwhile) {
  cluster.crash(follower);
  cluster.run_for(3s);
  const auto conn = subscribe(leader, "news");
  cluster.start(follower);
  cluster.ask(follower, "PUBLISH news first");
  cluster.run_for(1s);
  EXPECT_THAT(messages(leader, conn), ElementsAre(HasSubstr("first")));
  EXPECT_FALSE(is_closed(leader, conn));
}

}  // namespace kvorum::node::subscription_test
