// The follower that asks for a read counts towards that read's majority.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "raft/test_cluster.h"

namespace kvorum::raft::read_rounds_test {
namespace {

using testing::ElementsAre;

// Node 1 leads. Only the messages that a test names arrive.
class LedCluster : public test::Cluster {
 public:
  explicit LedCluster(const test::ClusterSetup& setup = {}) : Cluster(setup) {
    elect(1);
    run_for(100ms);
  }

  void ask(unsigned id, std::uint64_t tag) {
    read(id, tag);
    drain(id);
  }
  void exchange_with(unsigned id) {
    deliver_between(id, 1);
    deliver_between(1, id);
  }
  // Nodes 2 and 3 elect a leader and commit a write, of which node 1 learns nothing.
  void replace_leader() {
    isolate(1);
    campaign(3);
    network().clear();
    elect(2);
    ASSERT_TRUE(propose(2, "new"));
    settle();
    ASSERT_GT(raft(2).commit(), raft(1).commit());
    ASSERT_EQ(raft(1).role(), Role::kLeader);
  }
  bool is_answered(unsigned id, std::uint64_t tag) { return node(id).reads.contains(tag); }
};

TEST(AskerCounts, TheLeaderOfThreeAnswersWithoutARound) {
  LedCluster cluster;
  cluster.ask(2, 7);
  cluster.deliver_between(2, 1);
  EXPECT_THAT(test::types(cluster.node(1).last.send_now),
              ElementsAre(MessageType::kReadIndexReply));
  cluster.deliver_between(1, 2);
  EXPECT_EQ(cluster.node(2).reads.at(7), cluster.raft(1).commit());
}

TEST(AskerCounts, NotBeforeTheLeaderHasCommittedAnEntryOfItsTerm) {
  LedCluster cluster;
  cluster.raft(1).transfer(NodeId(3), cluster.now());
  cluster.drain(1);
  while (cluster.raft(3).role() != Role::kLeader) {
    cluster.deliver_between(1, 3);
    cluster.finish_writes(3);
    cluster.deliver_between(3, 2);
    cluster.finish_writes(2);
    cluster.deliver_between(2, 3);
  }
  cluster.deliver_between(3, 2);
  cluster.ask(2, 7);
  cluster.deliver_between(2, 3);
  cluster.deliver_between(3, 2);
  EXPECT_FALSE(cluster.is_answered(2, 7));
  cluster.settle();
  EXPECT_EQ(cluster.node(2).reads.at(7), cluster.raft(3).last_index());
}

TEST(AskerCounts, NotAsALearner) {
  LedCluster cluster({.learners = {4}});
  cluster.cut(4, 2);
  cluster.cut(4, 3);
  cluster.replace_leader();
  cluster.ask(4, 7);
  cluster.exchange_with(4);
  cluster.exchange_with(4);
  EXPECT_FALSE(cluster.is_answered(4, 7));
}

TEST(AskerCounts, NotWithAWipedDisk) {
  LedCluster cluster;
  cluster.replace_leader();
  test::restart_with(cluster, 3, {}, 0);
  cluster.raft(1).step(Trust{NodeId(3), false, Incarnation(33)});
  cluster.deliver(test::message(MessageType::kHeartbeat, 1, 3, 1));
  cluster.ask(3, 7);
  cluster.exchange_with(3);
  EXPECT_FALSE(cluster.is_answered(3, 7));
}

TEST(AskerCounts, OnlyForItsOwnReads) {
  LedCluster cluster;
  cluster.ask(3, 7);
  const auto old_question = cluster.network().back();
  cluster.replace_leader();
  cluster.ask(1, 8);
  cluster.deliver(old_question);
  EXPECT_FALSE(cluster.is_answered(1, 8));
}

TEST(AskerCounts, FiveVotersNeedAThirdConfirmation) {
  LedCluster cluster({.voters = {1, 2, 3, 4, 5}});
  cluster.ask(2, 7);
  cluster.exchange_with(2);
  cluster.exchange_with(2);
  EXPECT_FALSE(cluster.is_answered(2, 7)) << "the asker counts once";
  cluster.deliver_between(1, 3);
  cluster.deliver_between(3, 1);
  cluster.deliver_between(1, 2);
  EXPECT_TRUE(cluster.is_answered(2, 7));
}

TEST(AskerCounts, ItsReadOvertakesOlderRounds) {
  LedCluster cluster({.voters = {1, 2, 3, 4, 5}});
  cluster.ask(1, 6);
  cluster.ask(2, 7);
  cluster.deliver_between(2, 1);
  cluster.deliver_between(1, 3);
  cluster.deliver_between(3, 1);
  cluster.deliver_between(1, 2);
  EXPECT_TRUE(cluster.is_answered(2, 7));
  EXPECT_FALSE(cluster.is_answered(1, 6));
  cluster.settle();
  EXPECT_TRUE(cluster.is_answered(1, 6));
}

}  // namespace
}  // namespace kvorum::raft::read_rounds_test
