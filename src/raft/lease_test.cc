// The rules of leader leases, one test each.
#include "raft/lease.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "raft/test_cluster.h"

namespace kvorum::raft::test {
namespace {

// Node 1 leads, and has a lease from heartbeats that it has just sent.
class LeasedCluster : public Cluster {
 public:
  explicit LeasedCluster(ClusterSetup setup = {}) : Cluster(with_leases(std::move(setup))) {
    elect(1);
    send_heartbeats();
    settle();
  }

  bool has_lease() { return raft(1).has_lease(now().mono); }
  void send_heartbeats() {
    pass(node(1).options.heartbeat);
    drain(1);
  }
  // Whether the voter grants a vote in a later term to a node with a complete log.
  bool grants_vote(unsigned voter, unsigned candidate, bool forced = false) {
    auto ask = ask_vote(candidate, voter, raft(voter).term().value() + 1, at(100, 1));
    ask.force = forced;
    deliver(ask);
    const auto& replies = node(voter).last.send_after_persist;
    return std::ranges::any_of(replies, [](const Message& reply) {
      return reply.type == MessageType::kVoteReply && !reply.reject;
    });
  }

 private:
  static ClusterSetup with_leases(ClusterSetup setup) {
    setup.options.leases = true;
    return setup;
  }
};

TEST(Lease, EndsAfterItsDurationWhateverTheElectionTimeout) {
  LeasedCluster cluster({.options = {.self = {}, .election_timeout = 10s}});
  cluster.pass(kLeaseDuration - 1ms);
  EXPECT_TRUE(cluster.has_lease());
  EXPECT_FALSE(cluster.raft(2).has_lease(cluster.now().mono));
  cluster.pass(1ms);
  EXPECT_FALSE(cluster.has_lease());
}

TEST(Lease, CountsFromTheSendTimeOfTheHeartbeat) {
  LeasedCluster cluster;
  cluster.send_heartbeats();
  cluster.deliver_at(0);
  const auto reply = cluster.network().back();
  cluster.pass(kLeaseDuration - 1ms);
  ASSERT_FALSE(cluster.has_lease());
  cluster.deliver(reply);
  EXPECT_TRUE(cluster.has_lease());
  cluster.pass(1ms);
  EXPECT_FALSE(cluster.has_lease());
}

TEST(Lease, IsRenewedOnlyByCountedVoters) {
  LeasedCluster cluster({.voters = {1, 2, 3}, .learners = {4}});
  cluster.isolate(2);
  cluster.pass(kLeaseDuration);
  cluster.send_heartbeats();
  cluster.settle();
  ASSERT_TRUE(cluster.has_lease());
  cluster.raft(1).step(Trust{NodeId(3), false});
  cluster.send_heartbeats();
  cluster.settle();
  EXPECT_FALSE(cluster.has_lease());
}

TEST(Lease, NeedsACommitInTheLeadersTerm) {
  LeasedCluster cluster;
  cluster.raft(1).transfer(NodeId(2), cluster.now());
  cluster.drain(1);
  cluster.on_drain = [&cluster](Node& node) {
    if (node.id == NodeId(2) && node.raft->role() == Role::kLeader) {
      cluster.node(1).disk_paused = cluster.node(3).disk_paused = true;
    }
  };
  cluster.settle();
  cluster.run_for(100ms);
  ASSERT_EQ(cluster.leader(), 2U);
  EXPECT_FALSE(cluster.raft(2).has_lease(cluster.now().mono));
  cluster.on_drain = nullptr;
  cluster.node(3).disk_paused = false;
  cluster.settle();
  EXPECT_TRUE(cluster.raft(2).has_lease(cluster.now().mono));
}

TEST(Lease, IsNotPromisedByVotersWithAShortElectionTimeout) {
  LeasedCluster cluster({.options = {.self = {}, .election_timeout = 60ms, .heartbeat = 10ms}});
  EXPECT_FALSE(cluster.has_lease());
  cluster.pass(60ms);
  EXPECT_TRUE(cluster.grants_vote(2, 3));
}

TEST(Lease, APromiseOutlastsATermChange) {
  LeasedCluster cluster;
  cluster.raft(2).skip(Term(5), cluster.now());
  cluster.pass(kLeasePromise - 1ms);
  cluster.raft(2).stand(cluster.now());
  EXPECT_EQ(cluster.raft(2).role(), Role::kFollower);
  cluster.deliver(message(MessageType::kPreVote, 3, 2, 7));
  EXPECT_TRUE(cluster.node(2).last.send_now.empty());
  EXPECT_FALSE(cluster.grants_vote(2, 3));
  cluster.pass(1ms);
  EXPECT_TRUE(cluster.grants_vote(2, 3));
}

TEST(Lease, APromiseOutlastsARestartWithAShorterElectionTimeout) {
  LeasedCluster cluster;
  cluster.crash(2);
  cluster.node(2).options.election_timeout = 60ms;
  cluster.restart(2);
  cluster.pass(kLeasePromise - 1ms);
  cluster.tick(2);
  EXPECT_EQ(cluster.raft(2).role(), Role::kFollower);
  EXPECT_FALSE(cluster.grants_vote(2, 3));
  cluster.pass(1ms);
  EXPECT_TRUE(cluster.grants_vote(2, 3));
}

TEST(Lease, AForcedVoteOverridesThePromise) {
  LeasedCluster cluster;
  EXPECT_TRUE(cluster.grants_vote(2, 3, true));
}

TEST(Lease, IsGoneForTheTermOnceTimeoutNowIsSent) {
  LeasedCluster cluster;
  cluster.raft(1).transfer(NodeId(2), cluster.now());
  cluster.drain(1);
  ASSERT_EQ(types(cluster.node(1).last.send_now), std::vector{MessageType::kTimeoutNow});
  EXPECT_FALSE(cluster.has_lease());
  cluster.network().clear();
  cluster.run_for(2s);
  ASSERT_TRUE(cluster.propose(1, "the transfer was abandoned"));
  ASSERT_TRUE(cluster.propose_config(1, config_of({1, 2})));
  cluster.run_for(1s);
  EXPECT_FALSE(cluster.has_lease());
}

TEST(Lease, SurvivesTheMessagesOfAnEarlierTransfer) {
  LeasedCluster cluster;
  std::vector<Message> old;
  cluster.on_deliver = [&old](const Message& message, bool) {
    if (message.type == MessageType::kTimeoutNow || message.force) {
      old.push_back(message);
    }
  };
  for (const auto& [from, to] : {std::pair(1U, 2U), std::pair(2U, 1U)}) {
    cluster.raft(from).transfer(NodeId(to), cluster.now());
    cluster.drain(from);
    cluster.run_for(100ms);
  }
  cluster.on_deliver = nullptr;
  ASSERT_EQ(old.size(), 6U);
  for (const auto& message : old) {
    cluster.deliver(message);
  }
  cluster.settle();
  EXPECT_TRUE(cluster.has_lease());
  EXPECT_EQ(cluster.raft(2).term(), cluster.raft(1).term());
  EXPECT_EQ(cluster.raft(3).term(), cluster.raft(1).term());
}

TEST(Lease, EndsWithAConfigurationChangeUntilALaterHeartbeat) {
  LeasedCluster cluster;
  ASSERT_TRUE(cluster.propose_config(1, config_of({1, 2})));
  EXPECT_FALSE(cluster.has_lease());
  cluster.settle();
  ASSERT_EQ(cluster.raft(1).commit(), cluster.raft(1).config_index());
  EXPECT_FALSE(cluster.has_lease());
  cluster.send_heartbeats();
  cluster.settle();
  EXPECT_TRUE(cluster.has_lease());
}

TEST(Lease, OfTheOnlyVoterLastsUntilItAddsAnother) {
  LeasedCluster cluster({.voters = {1}, .learners = {2}});
  cluster.isolate(2);
  cluster.run_for(10s);
  EXPECT_TRUE(cluster.has_lease());
  ASSERT_TRUE(cluster.propose_config(1, config_of({1, 2})));
  EXPECT_FALSE(cluster.has_lease());
}

TEST(Lease, AnswersOnlyTheFollowersReadsThatAcceptIt) {
  LeasedCluster cluster({.voters = {1, 2, 3, 4, 5}});
  cluster.raft(2).read_barrier(1, cluster.now());
  cluster.raft(2).lease_barrier(2, cluster.now());
  cluster.drain(2);
  cluster.deliver_between(2, 1);
  std::erase_if(cluster.network(),
                [](const Message& message) { return message.type == MessageType::kHeartbeat; });
  cluster.deliver_at(0);
  const auto& reads = cluster.node(2).last.reads;
  ASSERT_EQ(reads.size(), 1U);
  EXPECT_EQ(reads[0].tag, 2U);
  EXPECT_TRUE(reads[0].by_lease);
  EXPECT_EQ(reads[0].index, cluster.raft(1).commit());
  EXPECT_FALSE(cluster.node(2).reads.contains(1));
}

TEST(Lease, AReadWithoutOneNeedsARound) {
  LeasedCluster cluster;
  cluster.pass(kLeaseDuration);
  cluster.raft(1).lease_barrier(1, cluster.now());
  cluster.drain(1);
  EXPECT_FALSE(cluster.node(1).reads.contains(1));
  cluster.settle();
  EXPECT_TRUE(cluster.node(1).reads.contains(1));
}

}  // namespace
}  // namespace kvorum::raft::test
