// Once a quorum has reported that a key has expired, no later quorum finds it alive.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "dynamo/core.h"
#include "model/cluster/meta.h"
#include "node/base/version.h"
#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node::quorum_expiry_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

// The parameter is the conflict rule. `leader` leads group 0.
class QuorumExpiry : public testing::TestWithParam<std::string> {
 protected:
  explicit QuorumExpiry(std::uint32_t nodes = 3) : cluster(nodes) {}

  void SetUp() override {
    cluster.wait_leader();
    cluster.run_for(1s);
    ASSERT_EQ(cluster.ask(1,
                          "KV.KEYSPACE CREATE q level=quorum partitions=1 durability=fsync "
                          "conflict=" +
                              GetParam()),
              "OK");
    cluster.run_for(2s);
    leader = cluster.node(1).node->group(kMetaPartition)->leader().value();
    second = leader % 3 + 1;
    third = second % 3 + 1;
  }

  TestClient at(std::uint32_t node) { return {cluster, node, "q"}; }
  std::int64_t time_of(std::uint32_t node) {
    return cluster.node(node).node->leaderless()->time().earliest.value();
  }
  void run_until_time(std::uint32_t node, std::int64_t time_ms) {
    ASSERT_TRUE(cluster.run_until([&] { return time_of(node) >= time_ms; }));
  }
  // Returns the deadline.
  std::int64_t expire_soon(const std::vector<std::string>& writes) {
    auto client = at(leader);
    for (const auto& write : writes) {
      EXPECT_THAT(client.ask("KV.AT all " + write), testing::Not(StartsWith("-")));
    }
    return std::stoll(client.ask("PEXPIRETIME k"));
  }
  std::int64_t set_expiring() { return expire_soon({"SET k 7 PX 2000"}); }

  // The leader's wall clock is ahead by less than the delay, so no node can tell, and the others'
  // log time lags by that much.
  void move_leader_away() {
    constexpr Duration kDelay = 100ms;  // much more would cause an election
    for (const auto other : {second, third}) {
      cluster.delays[{NodeId(leader), NodeId(other)}] = kDelay;
      cluster.delays[{NodeId(other), NodeId(leader)}] = kDelay;
    }
    cluster.run_for(3s);
    cluster.node(leader).clock_ms = 95;
    cluster.run_for(4s);
    ASSERT_EQ(cluster.node(second).node->group(kMetaPartition)->leader(), NodeId(leader));
    ASSERT_GT(time_of(leader) - time_of(second), kDelay / 2ms);
  }
  // The deadline passes on the leader just before the answers to its read arrive. The others are
  // 100 ms behind.
  std::string ask_across(std::int64_t deadline_ms, const std::string& command) {
    auto client = at(leader);
    run_until_time(leader, deadline_ms - 180);
    return client.ask(command);
  }
  // They start with a time that is 300 ms earlier.
  void restart(const std::vector<std::uint32_t>& nodes) {
    for (const auto node : nodes) {
      cluster.crash(node);
      cluster.node(node).clock_ms -= 300;
    }
    for (const auto node : nodes) {
      cluster.start(node);
    }
    cluster.run_for(20ms);
  }

  TestCluster cluster;
  std::uint32_t leader = 0;
  std::uint32_t second = 0;
  std::uint32_t third = 0;
};

TEST_P(QuorumExpiry, ADeadlineThatPassesDuringAReadHoldsForOtherQuorums) {
  move_leader_away();
  const auto deadline_ms = set_expiring();
  ASSERT_EQ(ask_across(deadline_ms, "GET k"), "nil");
  cluster.isolate(leader);
  EXPECT_EQ(at(second).ask("GET k"), "nil");
  EXPECT_EQ(at(third).ask("EXISTS k k"), "0");
}

TEST_P(QuorumExpiry, ASecondRoundFindsARenewalFromBeforeTheDeadline) {
  move_leader_away();
  const auto deadline_ms = set_expiring();
  auto reader = at(leader);
  auto writer = at(second);
  run_until_time(leader, deadline_ms - 180);
  const auto replies = reader.count();
  reader.send("GET k");
  cluster.run_for(130ms);
  ASSERT_EQ(writer.ask("SET k 8"), "OK");
  ASSERT_TRUE(cluster.run_until([&] { return reader.count() > replies; }));
  EXPECT_EQ(reader.last(), "\"8\"");
}

TEST_P(QuorumExpiry, AReplyThatWaitsBehindAnotherKeepsItsQuorumsDecision) {
  const auto deadline_ms = set_expiring();
  auto client = at(leader);
  cluster.delays[{NodeId(third), NodeId(leader)}] = 200ms;
  run_until_time(leader, deadline_ms - 100);
  const auto replies = client.count();
  client.send("KV.AT all GET other");
  cluster.run_for(5ms);
  cluster.node(leader).node->peer_down(NodeId(third), cluster.now());  // so that it asks `second`
  client.send("GET k");
  cluster.run_for(150ms);
  ASSERT_EQ(client.count(), replies);
  ASSERT_TRUE(cluster.run_until([&] { return client.count() == replies + 2; }));
  EXPECT_EQ(client.last(), "\"7\"");
}

// The leader's read overtakes its heartbeats. The next term begins before the others' own clocks
// reach the deadline.
TEST_P(QuorumExpiry, AConfirmedDeadlineOutlastsAnElection) {
  move_leader_away();
  const auto deadline_ms = set_expiring();
  auto client = at(leader);
  run_until_time(leader, deadline_ms);
  const auto expired_at = cluster.now().mono;
  cluster.delays.clear();
  cluster.deaf = {{NodeId(second), kMetaPartition}, {NodeId(third), kMetaPartition}};
  ASSERT_EQ(client.ask("GET k"), "nil");
  const auto term = cluster.node(leader).node->group(kMetaPartition)->term();
  cluster.crash(leader);
  cluster.deaf.clear();
  raft::Message newer;
  newer.type = raft::MessageType::kHeartbeat;
  newer.term = Term(term.value() + 1);
  newer.from = NodeId(leader);
  for (const auto node : {second, third}) {
    newer.to = NodeId(node);
    cluster.node(node).node->step(newer.from, kMetaPartition, newer,
                                  cluster.now(cluster.node(node)));
    ASSERT_GT(cluster.node(node).node->group(kMetaPartition)->term(), term);
  }
  EXPECT_EQ(at(second).ask("GET k"), "nil");
  EXPECT_EQ(at(third).ask("GET k"), "nil");
  EXPECT_LT(cluster.now().mono - expired_at, 50ms);  // their own clocks are still behind
}

// Without a leader, each node continues the time that it had.
TEST_P(QuorumExpiry, QuorumsAgreeWithoutALeader) {
  move_leader_away();
  const auto deadline_ms = expire_soon({"SET k 7 PX 4000"});
  for (std::uint32_t node = 1; node <= 3; ++node) {
    cluster.deaf.insert({NodeId(node), kMetaPartition});
  }
  cluster.run_for(1500ms);
  cluster.delays.clear();
  cluster.cut(leader, third);
  ASSERT_EQ(cluster.node(second).node->group(kMetaPartition)->leader(), NodeId());
  auto client = at(leader);
  run_until_time(leader, deadline_ms);
  ASSERT_LT(time_of(third), deadline_ms - 50);
  ASSERT_EQ(client.ask("GET k"), "nil");
  cluster.crash(leader);
  EXPECT_EQ(at(third).ask("GET k"), "nil");
}

TEST_P(QuorumExpiry, RestartedReplicasDoNotTakeAnExpiryBack) {
  const auto deadline_ms = set_expiring();
  run_until_time(leader, deadline_ms);
  ASSERT_EQ(at(leader).ask("GET k"), "nil");
  restart({1, 2, 3});
  ASSERT_EQ(at(second).ask("KV.AT one GET k"), "\"7\"");
  EXPECT_EQ(at(second).ask("GET k"), "nil");
}

TEST_P(QuorumExpiry, RestartedReplicasAnswerForOtherDeadlinesAtOnce) {
  expire_soon({"SET lasting 1", "SET k 7 PX 60000"});
  restart({1, 2, 3});
  auto client = at(second);
  const auto before = cluster.now().mono;
  EXPECT_THAT(client.packet({"GET k", "GET lasting"}), ElementsAre("\"7\"", "\"1\""));
  EXPECT_LT(cluster.now().mono - before, 100ms);
}

INSTANTIATE_TEST_SUITE_P(, QuorumExpiry, testing::Values("lww", "siblings", "merge"),
                         [](const auto& test) { return test.param; });

class QuorumExpiryOfFive : public QuorumExpiry {
 protected:
  QuorumExpiryOfFive() : QuorumExpiry(5) {}
};

TEST_P(QuorumExpiryOfFive, NodesWithoutAReplicaAgreeToo) {
  const auto deadline_ms = set_expiring();
  for (std::uint32_t node = 1; node <= 5; ++node) {
    EXPECT_EQ(at(node).ask("GET k"), "\"7\"") << node;
  }
  run_until_time(leader, deadline_ms + 1);
  ASSERT_EQ(at(leader).ask("GET k"), "nil");
  restart({1, 2, 3, 4, 5});
  std::vector<TestClient> clients;
  for (std::uint32_t node = 1; node <= 5; ++node) {
    clients.push_back(at(node));
    clients.back().send("GET k");
  }
  ASSERT_LT(time_of(leader), deadline_ms);
  cluster.run_for(2s);
  for (const auto& client : clients) {
    EXPECT_EQ(client.last(), "nil");
  }
}

// Two of five nodes cannot learn the cluster's time.
TEST_P(QuorumExpiryOfFive, ReplicasWithoutTheClustersTimeAnswerOnlyForKeysWithoutADeadline) {
  ASSERT_EQ(cluster.ask(1,
                        "KV.KEYSPACE CREATE pair n=2 level=quorum partitions=1 "
                        "durability=fsync conflict=" +
                            GetParam()),
            "OK");
  ASSERT_THAT(TestClient(cluster, 1, "pair").packet({"SET k 7 EX 100", "SET lasting 1"}),
              ElementsAre("OK", "OK"));
  cluster.run_for(2s);
  std::vector<std::uint32_t> replicas;
  for (std::uint32_t node = 1; node <= 5; ++node) {
    if (cluster.node(node).node->leaderless()->stats().rows > 0) {
      replicas.push_back(node);
    }
    cluster.crash(node);
  }
  ASSERT_EQ(replicas.size(), 2U);
  for (const auto node : replicas) {
    cluster.start(node);
  }
  TestClient client(cluster, replicas.front(), "pair");
  EXPECT_EQ(client.ask("GET lasting"), "\"1\"");
  EXPECT_THAT(client.ask("GET k"),
              testing::AllOf(StartsWith("-TIMEOUT"), HasSubstr("whether the key has expired")));
}

INSTANTIATE_TEST_SUITE_P(, QuorumExpiryOfFive, testing::Values("lww", "merge"),
                         [](const auto& test) { return test.param; });

class MergedQuorumExpiry : public QuorumExpiry {};

TEST_P(MergedQuorumExpiry, AWriteAfterAnExpiryStartsANewKeyOfAnyType) {
  struct Case {
    std::string before, after, read, expected;
  };
  move_leader_away();
  for (const auto& [before, after, read, expected] :
       std::vector<Case>{{"INCRBY k 7", "INCR k", "GET k", "\"1\""},
                         {"SADD k old", "SADD k new", "SMEMBERS k", R"(["new"])"},
                         {"HSET k old 1", "HSET k new 2", "HKEYS k", R"(["new"])"},
                         {"ZADD k 1 old", "ZADD k 2 new", "ZRANGE k 0 -1", R"(["new"])"}}) {
    const auto deadline_ms = expire_soon({"DEL k", before, "PEXPIRE k 2000"});
    ASSERT_EQ(ask_across(deadline_ms, "EXISTS k"), "0") << before;
    cluster.cut(leader, second);
    EXPECT_EQ(at(second).ask(after), "1") << after;
    cluster.heal();
    cluster.run_for(1s);
    EXPECT_EQ(at(leader).ask("KV.AT all " + read), expected);
  }
}

TEST_P(MergedQuorumExpiry, AWriteThatFindsTheKeyExpiredHoldsForOtherQuorums) {
  move_leader_away();
  const auto deadline_ms = set_expiring();
  ASSERT_EQ(ask_across(deadline_ms, "PERSIST k"), "0");
  cluster.isolate(leader);
  EXPECT_EQ(at(second).ask("GET k"), "nil");
}

TEST_P(MergedQuorumExpiry, TheEndOfOnePartOfACounterHoldsForOtherQuorums) {
  auto early = at(leader);
  auto late = at(third);
  cluster.isolate(third);
  ASSERT_THAT(early.packet({"INCRBY k 7", "PEXPIRE k 8000"}), ElementsAre("7", "1"));
  const auto deadline_ms = std::stoll(early.ask("PEXPIRETIME k"));
  ASSERT_THAT(late.packet({"KV.AT one INCR k", "KV.AT one EXPIRE k 100"}), ElementsAre("1", "1"));
  cluster.heal();
  cluster.run_for(1s);
  ASSERT_EQ(early.ask("KV.AT all GET k"), "\"8\"");
  move_leader_away();
  ASSERT_EQ(ask_across(deadline_ms, "GET k"), "\"1\"");
  cluster.isolate(leader);
  EXPECT_EQ(at(second).ask("GET k"), "\"1\"");
}

// After a crash, a write waits for its timestamp, and the deadline passes between its read and its
// execution.
TEST_P(MergedQuorumExpiry, AWriteThatRunsAfterTheDeadlineConfirmsItBeforeItsReply) {
  const auto deadline_ms = expire_soon({"SET k 7 PX 1500"});
  cluster.crash(leader);
  cluster.start(leader);
  for (const auto other : {second, third}) {
    cluster.delays[{NodeId(other), NodeId(leader)}] = 100ms;
  }
  auto client = at(leader);
  auto other = at(second);
  const auto replies = client.count();
  client.send("INCR k");
  run_until_time(leader, deadline_ms);
  ASSERT_TRUE(cluster.run_until([&] { return other.ask("KV.AT one GET k") == "\"1\""; }));
  const auto stored_at = cluster.now().mono;
  ASSERT_TRUE(cluster.run_until([&] { return client.count() > replies; }));
  EXPECT_EQ(client.last(), "1");
  EXPECT_GE(cluster.now().mono - stored_at, 190ms);  // two round trips
}

INSTANTIATE_TEST_SUITE_P(, MergedQuorumExpiry, testing::Values("merge"),
                         [](const auto& test) { return test.param; });

}  // namespace
}  // namespace kvorum::node::quorum_expiry_test
