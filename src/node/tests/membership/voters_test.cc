// A node that lost its disk gets its vote back.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/cluster/meta.h"
#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node {
namespace {

using ::testing::HasSubstr;

bool votes(TestCluster& cluster, std::uint32_t id) {
  return cluster.ask(id, "KV.STATUS").find("role:learner") == std::string::npos;
}

TEST(Voters, ANodeThatLostItsDiskVotesAgainAndAnotherOneMayDie) {
  TestCluster cluster(3);
  const auto wiped = cluster.wait_leader() % 3 + 1;
  const auto second = wiped % 3 + 1;
  const auto third = second % 3 + 1;
  ASSERT_EQ(cluster.ask(wiped, "SET k v"), "OK");
  cluster.run_for(1s);
  cluster.wipe(wiped);
  cluster.start(wiped);
  cluster.run_for(2s);
  EXPECT_FALSE(votes(cluster, wiped)) << "not at once";
  ASSERT_TRUE(cluster.run_until([&] { return votes(cluster, wiped); }, 60s));
  cluster.run_for(1s);
  EXPECT_THAT(cluster.node(wiped).notes, HasSubstr("this node is a voter again"));
  cluster.crash(second);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.ask(wiped, "SET k w") == "OK"; }));
  EXPECT_EQ(cluster.ask(wiped, "KV.KEYSPACE CREATE more"), "OK");
  EXPECT_TRUE(cluster.run_until([&] {
    return TestClient(cluster, wiped, "more").ask("SET k w") == "OK";
  })) << "its vote counts in new groups, too";
  cluster.start(second);
  cluster.run_for(2s);
  cluster.crash(third);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.ask(wiped, "GET k") == "\"w\""; }));
}

TEST(Voters, AllMayLoseTheirDisksOneAfterTheOther) {
  TestCluster cluster(3);
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(1, "SET k v"), "OK");
  for (const std::uint32_t id : {1u, 2u, 3u, 1u}) {
    cluster.run_for(1s);
    cluster.wipe(id);
    cluster.start(id);
    cluster.run_for(1s);
    ASSERT_TRUE(cluster.run_until([&] { return votes(cluster, id); }, 60s)) << id;
  }
  cluster.crash(3);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.ask(2, "GET k") == "\"v\""; }));
}

TEST(Voters, ItsFirstDiskMayComeBackLater) {
  TestCluster cluster(3);
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(3, "SET k v"), "OK");
  cluster.run_for(1s);
  auto store = std::move(cluster.node(3).store);
  const auto incarnation = cluster.node(3).incarnation;
  cluster.wipe(3);
  cluster.start(3);
  cluster.run_for(1s);
  ASSERT_TRUE(cluster.run_until([&] { return votes(cluster, 3); }, 60s));
  ASSERT_EQ(cluster.ask(3, "SET k w"), "OK");
  cluster.crash(3);
  cluster.node(3).store = std::move(store);
  cluster.node(3).incarnation = incarnation;
  cluster.start(3);
  cluster.run_for(1s);
  EXPECT_FALSE(votes(cluster, 3)) << "it lacks what the other one acknowledged";
  ASSERT_TRUE(cluster.run_until([&] { return votes(cluster, 3); }, 60s));
  cluster.crash(1);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.ask(3, "GET k") == "\"w\""; }));
}

}  // namespace
}  // namespace kvorum::node
