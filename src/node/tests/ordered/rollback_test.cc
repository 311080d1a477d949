// A node is started from an older copy of its data directory.
#include <gmock/gmock.h>

#include "node/base/cluster/identity.h"
#include "node/control/members/disk_history.h"
#include "node/tests/test_client.h"
#include "store/mem.h"

namespace kvorum::node::rollback_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class OlderCopy : public testing::Test {
 protected:
  OlderCopy() {
    cluster_.wait_leader();
    cluster_.run_for(1s);
  }
  void stop(std::uint32_t id) {
    auto& node = *cluster_.node(id).node;
    node.begin_shutdown(cluster_.now());
    EXPECT_TRUE(cluster_.run_until([&] { return node.idle(); }));
    cluster_.crash(id);
  }
  void copy() { copy_ = store::copy_mem(*cluster_.node(3).store); }
  void copy_while_stopped() {
    stop(3);
    copy();
    cluster_.start(3);
    cluster_.run_for(1s);
  }
  void start_from_copy() {
    cluster_.node(3).store = std::move(copy_);
    cluster_.node(3).may_stop = true;
    cluster_.start(3);
  }
  void expect_fence_and_restart() {
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.node(3).node == nullptr; }, 1s));
    EXPECT_THAT(cluster_.node(3).out.fatal, HasSubstr("older copy of its data directory"));
    cluster_.node(3).may_stop = false;
    cluster_.start(3);
  }
  bool becomes_ready(std::uint32_t id) {
    return cluster_.run_until(
        [&] { return cluster_.ask(id, "KV.READY") == "\"reads:ready writes:ready\""; }, 30s);
  }

  TestCluster cluster_{3, 1, [](Options& options) { options.vote_again_after = 2s; }};
  std::unique_ptr<store::Store> copy_;
};

struct AnyOlderCopy : OlderCopy, testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(OfARunningOrStoppedNode, AnyOlderCopy, testing::Bool());

TEST_P(AnyOlderCopy, CannotElectANodeThatLacksAcknowledgedWrites) {
  GetParam() ? copy_while_stopped() : copy();
  ASSERT_EQ(cluster_.ask(1, "KV.LEAD"), "OK");
  cluster_.deaf = {{NodeId(2), PartitionId(1)}};
  cluster_.run_for(1s);
  ASSERT_EQ(cluster_.ask(1, "SET k v"), "OK");
  cluster_.run_for(100ms);
  cluster_.crash(1);
  cluster_.crash(3);
  cluster_.deaf.clear();
  start_from_copy();
  ASSERT_NO_FATAL_FAILURE(expect_fence_and_restart());
  cluster_.run_for(3s);
  EXPECT_THAT(cluster_.ask(2, "GET k"), StartsWith("-NOLEADER"));
  cluster_.start(1);
  ASSERT_TRUE(becomes_ready(3));
  cluster_.crash(1);
  EXPECT_TRUE(cluster_.run_until([&] { return cluster_.ask(3, "GET k") == "\"v\""; }));
  EXPECT_EQ(cluster_.ask(3, "SET k w"), "OK");
}

TEST_F(OlderCopy, IsRecognizedByPeersThatHaveRestarted) {
  copy_while_stopped();
  for (const std::uint32_t id : {1, 2, 3}) {
    cluster_.crash(id);
  }
  cluster_.start(1);
  start_from_copy();
  expect_fence_and_restart();
}

TEST_F(OlderCopy, IsRecognizedWhenItIsRestoredASecondTime) {
  copy_while_stopped();
  const auto original = store::copy_mem(*copy_);
  for (int i = 0; i < 2; ++i) {
    cluster_.crash(3);
    copy_ = store::copy_mem(*original);
    start_from_copy();
    ASSERT_NO_FATAL_FAILURE(expect_fence_and_restart());
    ASSERT_TRUE(becomes_ready(3));
  }
}

TEST_F(OlderCopy, ContinuesAsANewLeaderlessReplicaWithItsData) {
  ASSERT_EQ(cluster_.ask(1, "KV.KEYSPACE CREATE solo leaderless n=1"), "OK");
  for (int i = 0; i < 20; ++i) {
    ASSERT_EQ(TestClient(cluster_, 1, "solo").ask(fmt::format("SET k{} v", i)), "OK");
  }
  copy_while_stopped();
  const auto replica = cluster_.hello(NodeId(3)).replica;
  ASSERT_EQ(TestClient(cluster_, 3).ask("KV.AT all SET later v"), "OK");
  stop(3);
  start_from_copy();
  ASSERT_NO_FATAL_FAILURE(expect_fence_and_restart());
  EXPECT_NE(cluster_.hello(NodeId(3)).replica, replica);
  ASSERT_TRUE(becomes_ready(3));
  EXPECT_EQ(TestClient(cluster_, 3).ask("GET later"), "\"v\"");
  EXPECT_EQ(TestClient(cluster_, 3, "solo").ask("DBSIZE"), "20");
}

TEST_F(OlderCopy, WritesUnderReusedCountersNeverReachOtherReplicas) {
  copy_while_stopped();
  ASSERT_EQ(TestClient(cluster_, 3).ask("KV.AT all SET k acknowledged"), "OK");
  stop(3);
  cluster_.isolate(3);
  start_from_copy();
  ASSERT_EQ(TestClient(cluster_, 3).ask("SET k reused"), "OK");
  stop(3);
  cluster_.start(3);
  cluster_.heal();
  ASSERT_NO_FATAL_FAILURE(expect_fence_and_restart());
  ASSERT_TRUE(becomes_ready(3));
  for (const std::uint32_t id : {1, 2, 3}) {
    EXPECT_EQ(TestClient(cluster_, id).ask("GET k"), "\"acknowledged\"");
  }
}

TEST_F(OlderCopy, ACrashThatLosesUnfinishedWritesIsNoRollback) {
  const auto incarnation = cluster_.node(3).incarnation;
  for (int i = 0; i < 3; ++i) {
    cluster_.node(3).disk_held = true;
    cluster_.ask(1, "SET k v");
    cluster_.run_for(1s);
    cluster_.crash(3);
    cluster_.node(3).disk_held = false;
    cluster_.start(3);
    ASSERT_TRUE(becomes_ready(3));
  }
  EXPECT_EQ(cluster_.node(3).incarnation, incarnation);
}

class CopiedDirectory : public OlderCopy {
 protected:
  static void start_as_copy(TestCluster& cluster, std::uint32_t id) {
    const auto& node = cluster.node(id);
    ASSERT_TRUE(identify(*node.store, ClusterId(7), node.id, node.incarnation, true));
    cluster.start(id);
  }
  bool returns(std::uint32_t id, const std::string& value) {
    return cluster_.run_until([&] { return cluster_.ask(id, "GET k") == value; }, 30s);
  }
};

TEST_F(CopiedDirectory, DoesNotVoteUntilItHasMetEveryVoterEvenAfterARestart) {
  ASSERT_EQ(cluster_.ask(1, "SET k v"), "OK");
  cluster_.crash(1);
  cluster_.crash(3);
  start_as_copy(cluster_, 3);
  cluster_.run_for(1s);
  cluster_.crash(3);
  cluster_.start(3);
  cluster_.run_for(3s);
  EXPECT_THAT(cluster_.ask(2, "GET k"), StartsWith("-NOLEADER"));
  EXPECT_THAT(cluster_.ask(3, "KV.STATUS"), HasSubstr("until it has met node 1"));
  cluster_.start(1);
  ASSERT_TRUE(becomes_ready(3));
  cluster_.run_for(1s);
  cluster_.crash(1);
  cluster_.crash(3);
  cluster_.start(3);
  EXPECT_TRUE(returns(3, "\"v\"")) << "it is no copy any more";
}

TEST_F(CopiedDirectory, CopiesOfAllNodesStart) {
  ASSERT_EQ(cluster_.ask(1, "SET k v"), "OK");
  for (const std::uint32_t id : {1, 2, 3}) {
    cluster_.crash(id);
  }
  for (const std::uint32_t id : {1, 2, 3}) {
    start_as_copy(cluster_, id);
  }
  EXPECT_TRUE(returns(2, "\"v\""));
}

TEST_F(CopiedDirectory, CopiesWaitForALateNodeAndKeepTheirVotes) {
  TestCluster cluster(3, 1, [](Options& options) { options.vote_again_after = 1s; });
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(1, "SET k v"), "OK");
  for (const std::uint32_t id : {1, 2, 3}) {
    cluster.crash(id);
  }
  start_as_copy(cluster, 1);
  start_as_copy(cluster, 2);
  cluster.run_for(4s);
  start_as_copy(cluster, 3);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.ask(3, "GET k") == "\"v\""; }, 30s));
  for (const std::uint32_t id : {1, 2, 3}) {
    EXPECT_NE(cluster.node(id).node, nullptr) << id;
  }
}

TEST_F(CopiedDirectory, VotesOnlyForALogAsNewAsThoseOfAllVoters) {
  ASSERT_EQ(cluster_.ask(1, "KV.LEAD"), "OK");
  cluster_.run_for(1s);
  cluster_.deaf = {{NodeId(2), PartitionId(1)}, {NodeId(3), PartitionId(1)}};
  cluster_.ask(1, "SET k v");  // only node 1 has it, as if node 3 had forgotten it
  cluster_.crash(3);
  start_as_copy(cluster_, 3);
  cluster_.run_for(1s);
  cluster_.crash(1);
  cluster_.deaf.clear();
  cluster_.run_for(3s);
  EXPECT_THAT(cluster_.ask(2, "GET k"), StartsWith("-NOLEADER"));
  cluster_.start(1);
  EXPECT_TRUE(returns(2, "\"v\""));
}

TEST_F(CopiedDirectory, ContinuesAsANewDiskIfTheOthersHaveAMajority) {
  TestCluster cluster(5, 1, [](Options& options) { options.vote_again_after = 2s; });
  cluster.wait_leader();
  cluster.run_for(1s);
  cluster.crash(5);
  cluster.crash(3);
  cluster.node(3).may_stop = true;
  start_as_copy(cluster, 3);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(3).node == nullptr; }, 10s));
  EXPECT_THAT(cluster.node(3).out.fatal, HasSubstr("cannot compare it with that of node 5"));
  cluster.start(3);
  EXPECT_TRUE(cluster.run_until(
      [&] { return cluster.node(3).node->group(PartitionId(1))->has_committed_vote(); }, 30s));
}

TEST(DiskHistory, KeepsTheMarksOfTheDirectoriesThatReportedLast) {
  DiskHistory history;
  for (std::uint64_t disk = 2; disk < 2 * DiskHistory::kMaxPeerDisks; ++disk) {
    EXPECT_TRUE(history.note_peer({Incarnation(disk), 1, 1}));
    EXPECT_EQ(history.note_peer({Incarnation(1), 1, disk}), disk == 2);
  }
  EXPECT_EQ(history.peers.size(), DiskHistory::kMaxPeerDisks);
  EXPECT_EQ(DiskHistory::decode(history.encode()).value_or(DiskHistory()).peers, history.peers);
}

TEST(DiskHistory, AMarkOlderThanAllKeptRunsProvesNothing) {
  DiskHistory history;
  const auto first = history.advance(Incarnation(1), 1);
  for (std::uint64_t run = 2; run < 2 * DiskHistory::kMaxRuns; ++run) {
    history.advance(Incarnation(1), run);
  }
  EXPECT_EQ(history.runs.size(), DiskHistory::kMaxRuns);
  EXPECT_FALSE(history.has_lost(first));
  auto other = history;
  history.advance(Incarnation(1), 1000);
  EXPECT_TRUE(history.has_lost(other.advance(Incarnation(1), 1001)));
}

}  // namespace
}  // namespace kvorum::node::rollback_test
