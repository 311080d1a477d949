// Large writes wait until each of their replicas has memory for them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/cluster/peer_command.h"
#include "node/tests/test_client.h"

namespace kvorum::node::write_permits_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

bool is_permit(const Query& query) {
  return Reader(query.command).fixed<PeerOp>() == PeerOp::kWritePermit;
}

class WritePermitsTest : public testing::Test {
 protected:
  void SetUp() override {
    cluster_.wait_leader();
    cluster_.run_for(3s);
    leader_ = cluster_.leader();
    follower_ = leader_ % 3 + 1;
  }

  TestCluster cluster_{3, 1, [](Options& options) { options.write_window_bytes = 100'000; }};
  const std::string large_ = "SET k " + std::string(70'000, 'v');
  std::uint32_t leader_ = 0;
  std::uint32_t follower_ = 0;
};

TEST_F(WritePermitsTest, OnlyLargeWritesWaitForASlowReplica) {
  TestClient ordered(cluster_, leader_, "0");
  TestClient leaderless(cluster_, leader_);
  cluster_.node(follower_).disk_held = true;
  ASSERT_EQ(ordered.ask(large_), "OK");
  ordered.send(large_);
  leaderless.send(large_);
  cluster_.run_for(1s);
  EXPECT_EQ(cluster_.ask(leader_, "SET small v"), "OK");
  EXPECT_EQ(ordered.count() + leaderless.count(), 3U);
  cluster_.node(follower_).disk_held = false;
  cluster_.run_for(500ms);
  EXPECT_EQ(ordered.count() + leaderless.count(), 5U);
  EXPECT_EQ(ordered.last() + leaderless.last(), "OKOK");
}

TEST_F(WritePermitsTest, APipelineKeepsItsOrder) {
  for (const auto* keyspace : {"0", "fast"}) {
    EXPECT_THAT(TestClient(cluster_, follower_, keyspace)
                    .packet({"SET k a", "STRLEN k", large_, large_ + std::string(2'000'000, 'w'),
                             "STRLEN k", "DEL k"}),
                ElementsAre("OK", "1", "OK", "OK", "2070000", "1"));
  }
  EXPECT_THAT(TestClient(cluster_, follower_, "0").packet({"MULTI", large_, "EXEC", "STRLEN k"}),
              ElementsAre("OK", "QUEUED", HasSubstr("OK"), "70000"));
}

TEST_F(WritePermitsTest, AWriteWithoutAPermitHasNoEffect) {
  TestClient client(cluster_, 1, "0");
  ASSERT_EQ(client.ask("KV.ONCE OPEN 7"), "7");
  cluster_.intercept = is_permit;
  EXPECT_THAT(
      client.packet({large_, "EXISTS k"}),
      ElementsAre(
          StartsWith("-OOM node 2 has no memory for another large write to keyspace 'main'"), "0"));
  EXPECT_THAT(client.packet({"WATCH k", "MULTI", large_, "EXEC", "EXISTS k"}),
              ElementsAre("OK", "OK", "QUEUED", StartsWith("-OOM"), "0"));
  EXPECT_EQ(client.ask("DEL " + std::string(10'000, 'k')), "0");
  EXPECT_THAT(client.ask("KV.ONCE 7 1 " + large_), StartsWith("-UNKNOWN"));
  cluster_.intercept = nullptr;
  EXPECT_EQ(client.ask("KV.ONCE 7 1 " + large_), "OK");
}

TEST_F(WritePermitsTest, AnyMessageMayBeLost) {
  for (int lost = 0; lost < 6; ++lost) {
    cluster_.intercept = [lost, seen = 0](const Query& query) mutable {
      return is_permit(query) && seen++ == lost;
    };
    EXPECT_THAT(TestClient(cluster_, 1, "0").packet({large_, large_}), ElementsAre("OK", "OK"));
  }
}

TEST_F(WritePermitsTest, AFaultyReplicaIsNotAwaited) {
  const auto expect_no_wait = [this] {
    EXPECT_EQ(cluster_.ask(leader_, large_), "OK");
    cluster_.run_for(6s);
    const auto began = cluster_.now().mono;
    EXPECT_THAT(TestClient(cluster_, leader_, "0").packet({large_, large_}),
                ElementsAre("OK", "OK"));
    EXPECT_LT(cluster_.now().mono - began, 500ms);
  };
  cluster_.node(follower_).disk_held = true;
  expect_no_wait();
  cluster_.node(follower_).stalled = true;
  expect_no_wait();
  cluster_.crash(follower_);
  expect_no_wait();
}

TEST_F(WritePermitsTest, ADistantNodeNeitherGivesNorTakesPermits) {
  const NodeId distant(follower_);
  for (const auto other : {NodeId(leader_), NodeId(6 - leader_ - follower_)}) {
    cluster_.delays[{distant, other}] = cluster_.delays[{other, distant}] = 100ms;
  }
  cluster_.run_for(15s);
  cluster_.node(leader_).node->set_link_state(distant, {.has_backlog = true});
  cluster_.intercept = [distant](const Query& query) {
    EXPECT_FALSE(is_permit(query) && (query.from == distant || query.to == distant));
    return false;
  };
  const auto began = cluster_.now().mono;
  EXPECT_EQ(cluster_.ask(leader_, large_), "OK");
  EXPECT_LT(cluster_.now().mono - began, 100ms);
  cluster_.node(leader_).node->set_link_state(distant, {});
  EXPECT_EQ(cluster_.ask(follower_, large_), "OK");
}

TEST_F(WritePermitsTest, ALargeWriteExtendsTheTimeoutsOfOtherKeyspacesForAWhile) {
  const auto term = [this] { return status_word(cluster_.ask(leader_, "KV.STATUS"), "term"); };
  const auto keeps_leader_during_pause = [&](const std::vector<std::uint32_t>& nodes) {
    const auto before = term();
    for (const bool is_paused : {true, false}) {
      for (const auto id : nodes) {
        cluster_.node(id).stalled = is_paused;
      }
      cluster_.run_for(900ms);
    }
    return cluster_.leader() == leader_ && term() == before;
  };
  ASSERT_EQ(TestClient(cluster_, follower_).ask("SET k " + std::string(8 << 20, 'v')), "OK");
  EXPECT_TRUE(keeps_leader_during_pause({leader_}));
  EXPECT_TRUE(keeps_leader_during_pause({follower_, 6 - leader_ - follower_}));
  cluster_.run_for(3s);
  EXPECT_FALSE(keeps_leader_during_pause({leader_}));
}

TEST_F(WritePermitsTest, LargeWritesDoNotKeepADeadLeader) {
  TestClient client(cluster_, follower_);
  cluster_.crash(leader_);
  for (int i = 0; i < 10; ++i) {
    ASSERT_EQ(client.ask("SET k " + std::string(3 << 20, 'v')), "OK");
    cluster_.run_for(200ms);
  }
  EXPECT_THAT(cluster_.leader(), testing::AnyOf(follower_, 6 - leader_ - follower_));
}

TEST_F(WritePermitsTest, ADeadOriginLosesItsPermits) {
  TestClient client(cluster_, follower_, "0");
  cluster_.intercept = [this](const Query& query) {
    return is_permit(query) && query.to == NodeId(follower_);
  };
  client.send(large_);
  cluster_.run_for(100ms);
  cluster_.crash(follower_);
  const auto began = cluster_.now().mono;
  EXPECT_EQ(cluster_.ask(leader_, large_), "OK");
  EXPECT_LT(cluster_.now().mono - began, 500ms);
}

TEST_F(WritePermitsTest, AClientThatLeavesReleasesItsPermits) {
  TestClient client(cluster_, 1, "0");
  cluster_.intercept = [](const Query& query) { return is_permit(query) && query.to == NodeId(3); };
  client.send(large_);
  cluster_.run_for(100ms);
  cluster_.node(1).node->disconnect(client.conn());
  cluster_.intercept = nullptr;
  const auto began = cluster_.now().mono;
  EXPECT_EQ(cluster_.ask(2, large_ + " NX"), "OK");
  EXPECT_LT(cluster_.now().mono - began, 500ms);
}

TEST_F(WritePermitsTest, AWriteBehindQuitGetsOneError) {
  TestClient client(cluster_, 1, "0");
  client.packet({"SET a b", "QUIT", large_});
  cluster_.run_for(1s);
  EXPECT_EQ(client.count(), 4U);
  EXPECT_EQ(cluster_.ask(1, "EXISTS k"), "0");
}

TEST(WritePermits, TheyAreChargedToWorkMemoryAndWaitWhileItIsFull) {
  TestCluster cluster(3, 1, [](Options& options) {
    options.memory_budget = std::size_t{40} << 20;  // work memory has 16 MB
    options.write_window_bytes = 100'000'000;
  });
  cluster.wait_leader();
  cluster.run_for(3s);
  const auto used_megabytes = [&cluster] {
    const std::string field = "used_memory_work:";
    const auto info = cluster.ask(2, "INFO memory");
    return std::stoull(info.substr(info.find(field) + field.size())) / 1'000'000;
  };
  TestClient first(cluster, 1, "0");
  TestClient second(cluster, 1, "0");
  cluster.intercept = [](const Query& query) { return is_permit(query) && query.to == NodeId(3); };
  first.send("APPEND a " + std::string(7'000'000, 'v'));
  second.send("APPEND b " + std::string(7'000'000, 'v'));
  cluster.run_for(500ms);
  EXPECT_EQ(used_megabytes(), 21U) << "three copies of one write";
  cluster.intercept = nullptr;
  cluster.run_for(5s);
  EXPECT_EQ(first.last(), "7000000");
  EXPECT_EQ(second.last(), "7000000");
  EXPECT_LT(used_megabytes(), 21U);
}

TEST(WritePermits, OnlyASmallNodeIsAsked) {
  TestCluster cluster(3, 1, [](Options& options) {
    options.key_memory_limit = std::size_t{options.self == NodeId(3) ? 40U : 4000U} << 20;
  });
  cluster.wait_leader();
  cluster.run_for(3s);
  std::set<NodeId> asked;
  cluster.intercept = [&](const Query& query) {
    if (is_permit(query) && query.from == NodeId(1)) {
      asked.insert(query.to);
    }
    return false;
  };
  EXPECT_EQ(cluster.ask(1, "SET k " + std::string(900'000, 'v')), "OK");
  EXPECT_TRUE(asked.empty());
  EXPECT_EQ(cluster.ask(1, "SET k " + std::string(2'000'000, 'v')), "OK");
  EXPECT_THAT(asked, ElementsAre(NodeId(3)));
}

}  // namespace
}  // namespace kvorum::node::write_permits_test
