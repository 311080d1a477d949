// A node is ready only when the next one may be taken down.
#include <gmock/gmock.h>

#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node::readiness_test {
namespace {

using testing::HasSubstr;

constexpr const char* kReady = "\"reads:ready writes:ready\"";

class Redundancy : public testing::Test {
 protected:
  Redundancy() {
    for (const std::uint32_t id : {1, 2, 3}) {
      EXPECT_TRUE(reports(id, kReady));
    }
  }
  bool reports(std::uint32_t id, const std::string& reply) {
    return cluster_.run_until([&] { return cluster_.ask(id, "KV.READY") == reply; }, 30s);
  }
  void replace_disk(std::uint32_t id) {
    cluster_.wipe(id);
    cluster_.start(id);
  }
  bool is_settled(std::uint32_t at) {
    const auto list = cluster_.ask(at, "KV.MEMBERS LIST");
    return list[list.find_first_of("01", list.find("settled"))] == '1';
  }

  TestCluster cluster_{3, 1, [](Options& options) { options.vote_again_after = 2s; }};
};

TEST_F(Redundancy, ReplacingEachDiskAsSoonAsTheLastIsReadyLosesNothing) {
  ASSERT_EQ(cluster_.ask(1, "SET k v"), "OK");
  ASSERT_EQ(TestClient(cluster_, 1).ask("KV.AT all SET k w"), "OK");
  for (const std::uint32_t id : {3, 2, 1, 3}) {
    replace_disk(id);
    ASSERT_TRUE(reports(id, kReady)) << id;
  }
  EXPECT_EQ(cluster_.ask(1, "GET k"), "\"v\"");
  EXPECT_EQ(TestClient(cluster_, 1).ask("KV.AT all GET k"), "\"w\"");
}

TEST_F(Redundancy, ANodeThatIsCatchingUpAdvisesNoRecovery) {
  for (const std::uint32_t id : {1, 2}) {
    replace_disk(id);
    ASSERT_TRUE(reports(id, kReady)) << id;
  }
  cluster_.deaf.insert({NodeId(3), kMetaPartition});
  replace_disk(3);
  cluster_.run_for(2s);
  EXPECT_THAT(cluster_.ask(3, "SELECT 1"),
              testing::StartsWith("-LOADING this node is receiving the cluster's data"));
  EXPECT_THAT(cluster_.ask(3, "KV.STATUS"), testing::Not(HasSubstr("kvorum recover")));
  EXPECT_THAT(cluster_.node(3).notes, testing::Not(HasSubstr("kvorum recover")));
}

TEST_F(Redundancy, TheVoteIsAwaitedInEveryGroup) {
  replace_disk(3);
  ASSERT_TRUE(reports(3, "\"reads:ready writes:ready redundancy:no-vote\""));
  EXPECT_FALSE(is_settled(1));
  // Nobody can lead this group, so it cannot promote the node.
  for (const std::uint32_t id : {1, 2, 3}) {
    cluster_.deaf.insert({NodeId(id), PartitionId(1)});
  }
  ASSERT_TRUE(cluster_.run_until(
      [&] { return cluster_.node(3).node->group(kMetaPartition)->has_committed_vote(); }));
  cluster_.run_for(1s);
  EXPECT_FALSE(is_settled(1));
  cluster_.deaf.clear();
  ASSERT_TRUE(reports(3, kReady));
  EXPECT_TRUE(cluster_.node(3).node->group(PartitionId(1))->votes());
  EXPECT_TRUE(cluster_.run_until([&] { return is_settled(1); }));
}

TEST_F(Redundancy, AReplicaThatMayHaveLostWritesIsNotReadyUntilItHasRefilled) {
  const auto leader = cluster_.wait_leader();
  const auto crashed = leader % 3 + 1;
  cluster_.run_for(1s);
  cluster_.crash(crashed);
  cluster_.start(crashed);
  cluster_.cut(crashed, crashed % 3 + 1);  // the link stays up, and no round over it ends
  cluster_.run_for(2s);
  EXPECT_THAT(cluster_.ask(crashed, "KV.READY"), HasSubstr("writes:ready redundancy:refilling"));
  cluster_.heal();
  EXPECT_TRUE(reports(crashed, kReady));
}

TEST_F(Redundancy, ARestartedNodeIsNotReadyUntilItHasWhatItMissedInEveryKeyspace) {
  ASSERT_EQ(cluster_.ask(1, "KV.KEYSPACE CREATE other ordered"), "OK");
  cluster_.run_for(2s);
  const auto keyspaces =
      decode_keyspaces(*cluster_.node(3).node->machine(kMetaPartition)->get(kKeyspacesRowKey));
  const auto other = keyspaces->keyspaces.back().first_partition;
  cluster_.crash(3);
  cluster_.run_for(3s);
  ASSERT_EQ(TestClient(cluster_, 1, "other").ask("SET k v"), "OK");
  cluster_.deaf.insert({NodeId(3), other});
  cluster_.start(3);
  const std::string behind = "\"reads:ready writes:ready redundancy:catching-up\"";
  ASSERT_TRUE(reports(3, behind));
  cluster_.run_for(3s);
  EXPECT_EQ(cluster_.ask(3, "KV.READY"), behind);
  cluster_.deaf.clear();
  ASSERT_TRUE(reports(3, kReady));
  EXPECT_EQ(TestClient(cluster_, 3, "other").ask("KV.AT prefix GET k"), "\"v\"");
}

TEST_F(Redundancy, ARestartedNodeDoesNotWaitForANodeThatStaysDown) {
  ASSERT_EQ(TestClient(cluster_, 1).ask("KV.AT all SET k v"), "OK");
  cluster_.run_for(1s);
  cluster_.crash(2);
  cluster_.crash(3);
  cluster_.start(3);
  EXPECT_TRUE(reports(3, kReady));
}

class ReadinessOverLinks : public Redundancy {
 protected:
  // Only in the direction away from the follower.
  void delay_follower(Duration delay) {
    for (const std::uint32_t id : {1, 2, 3}) {
      cluster_.delays[{NodeId(follower_), NodeId(id)}] = delay;
    }
  }

  std::uint32_t leader_ = cluster_.wait_leader();
  std::uint32_t follower_ = leader_ % 3 + 1;
};

TEST_F(ReadinessOverLinks, ANodeThatCannotSendIsNotReady) {
  cluster_.run_for(2s);
  delay_follower(3600s);
  cluster_.run_for(4s);
  EXPECT_THAT(cluster_.ask(follower_, "KV.READY"), HasSubstr("reads:no-leader writes:no-leader"));
  EXPECT_THAT(cluster_.ask(leader_, "KV.READY"), HasSubstr("reads:ready writes:ready"));
  cluster_.delays.clear();
  EXPECT_TRUE(reports(follower_, kReady));
}

TEST_F(ReadinessOverLinks, ANodeStaysReadyWhenItsLinkBecomesSlow) {
  cluster_.run_for(2s);
  delay_follower(1200ms);
  for (int sample = 0; sample < 50; ++sample) {
    cluster_.run_for(100ms);
    ASSERT_THAT(cluster_.ask(follower_, "KV.READY"), HasSubstr("writes:ready")) << sample;
  }
}

}  // namespace
}  // namespace kvorum::node::readiness_test
