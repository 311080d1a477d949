// With commit offers, a write at a distant voter takes one round trip.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "node/base/version.h"
#include "node/tests/test_client.h"

namespace kvorum::node::commit_offers_test {

// Node 1 leads, and all round trips are equal.
class CommitOffersTest : public testing::Test {
 protected:
  static constexpr Duration kTrip = 80ms;

  void start() {
    start_on_a_lan();
    set_round_trips(kTrip);
    cluster->run_for(3s);  // the nodes measure the distances
    ASSERT_EQ(cluster->leader(), 1U);
    ASSERT_EQ(cluster->ask(2, "SET k 0"), "OK");
  }
  void start_on_a_lan() {
    cluster.emplace(3, 1);
    cluster->wait_leader();
    cluster->run_for(2s);
    ASSERT_EQ(cluster->ask(1, "KV.LEAD"), "OK");
  }
  void set_round_trips(Duration time) {
    for (const auto from : {1U, 2U, 3U}) {
      for (const auto to : {1U, 2U, 3U}) {
        cluster->delays[{NodeId(from), NodeId(to)}] = time / 2;
      }
    }
  }
  std::int64_t round_trips(const std::string& line) {
    cluster->run_for(2 * kTrip);
    const auto began = cluster->now().mono;
    EXPECT_THAT(cluster->ask(2, line), testing::Not(testing::StartsWith("-"))) << line;
    return (cluster->now().mono - began + kTrip / 4) / kTrip;
  }
  const raft::Raft& group(std::uint32_t id) {
    return *cluster->node(id).node->group(PartitionId(1));
  }

  std::optional<TestCluster> cluster;
};

TEST_F(CommitOffersTest, WritesAndScriptsTakeOneRoundTrip) {
  start();
  EXPECT_EQ(round_trips("SET k 1"), 1);
  EXPECT_EQ(round_trips("EVAL return(redis.call('INCR',KEYS[1])) 1 k"), 1);
  EXPECT_EQ(round_trips("GET k"), 1);
}

TEST_F(CommitOffersTest, BeginSoonAfterALinkHasBecomeLong) {
  start_on_a_lan();
  cluster->run_for(3s);
  ASSERT_EQ(cluster->ask(2, "SET k 0"), "OK");
  set_round_trips(kTrip);
  cluster->run_for(3s);
  EXPECT_EQ(round_trips("SET k 1"), 1);
}

TEST_F(CommitOffersTest, TheLeadersReadsSeeAWriteBeforeItLearnsOfTheCommit) {
  start();
  for (const std::string level : {"linearizable", "lease"}) {
    // The other follower's acknowledgement would arrive at the same time as the client's reply.
    cluster->deaf.insert({NodeId(3), PartitionId(1)});
    ASSERT_EQ(cluster->ask(2, "SET k " + level), "OK");
    ASSERT_LT(group(1).commit(), group(2).commit());
    EXPECT_EQ(cluster->ask(1, fmt::format("KV.AT {} GET k", level)), fmt::format("\"{}\"", level));
    cluster->deaf.clear();
    cluster->run_for(1s);
  }
  EXPECT_EQ(round_trips("SET k 1"), 2) << "after a lease read";
}

TEST_F(CommitOffersTest, PauseForBlockedPopsButNotForStreamReaders) {
  start();
  TestClient reader(*cluster, 3, "main");
  TestClient consumer(*cluster, 3, "main");
  reader.send("XREAD BLOCK 0 STREAMS events $");
  cluster->run_for(1s);
  EXPECT_EQ(round_trips("SET k 1"), 1);
  consumer.send("BLPOP jobs 0");
  cluster->run_for(1s);
  EXPECT_EQ(round_trips("RPUSH jobs a"), 2);
  cluster->run_for(2s);
  EXPECT_THAT(consumer.last(), testing::HasSubstr("\"a\""));
  EXPECT_EQ(round_trips("SET k 2"), 1);
}

TEST_F(CommitOffersTest, DoNotOvertakeTheLongReplyOfAScript) {
  start();
  EXPECT_GE(
      cluster->ask(2, "EVAL redis.call('INCR',KEYS[1]);return(string.rep('x',1e6)) 1 k").size(),
      1'000'000U);
}

}  // namespace kvorum::node::commit_offers_test
