// The rules of leases at followers, one test each.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "raft/follower_lease.h"
#include "raft/lease.h"
#include "raft/leaseholders.h"
#include "raft/test_cluster.h"
#include "raft/transfer_windows.h"

namespace kvorum::raft::grant_test {
namespace {

class Grants : public testing::Test {
 protected:
  Grants() { form({1, 2, 3}); }

  // Node 1 leads, every node has committed entry 1, and the leader waits for nobody.
  void form(const std::vector<unsigned>& voters, const std::vector<unsigned>& learners = {},
            Duration election_timeout = Options().election_timeout) {
    test::ClusterSetup setup{
        .voters = voters, .learners = learners, .offers = true, .follower_leases = true};
    setup.options.windows = &windows;
    setup.options.leases = true;
    setup.options.election_timeout = election_timeout;
    cluster = std::make_unique<test::Cluster>(setup);
    cluster->elect(1);
    cluster->run_for(2s);
    committed = Index();
    cluster->on_drain = [this](test::Node& node) {
      committed = std::max(committed, node.raft->commit());
      for (const auto& [id, other] : cluster->nodes()) {
        EXPECT_TRUE(!other.raft || !has_lease(id.value()) || other.raft->last_index() >= committed)
            << "n" << id.value() << " has a lease, and lacks entry " << committed.value();
      }
    };
  }

  // The leader gets no lease of its own, because a read from that would pause all offers.
  void offer_to(unsigned id) {
    form({1, 2, 3}, {}, kLeasePromise - 1ms);
    windows.set_round_trip(NodeId(id), 70ms);
  }

  Raft& leader() { return cluster->raft(1); }
  Instant now() const { return cluster->now().mono; }
  Index commit(unsigned id) { return cluster->raft(id).commit(); }
  bool has_lease(unsigned id) { return cluster->raft(id).has_follower_lease(now()); }
  bool reads_locally(unsigned id) {
    return cluster->raft(id).try_lease_read(cluster->node(id).machine.applied, now());
  }
  void ask(unsigned id) {
    cluster->raft(id).lease_barrier(++tag, cluster->now());
    cluster->drain(id);
  }
  void acquire(unsigned id) {
    ask(id);
    cluster->settle();
    ASSERT_TRUE(has_lease(id));
  }
  void propose(unsigned at = 1, unsigned origin = 0) {
    ASSERT_TRUE(cluster->propose(at, "x", origin));
    cluster->drain(at);
  }
  // Of the next write.
  Duration commit_time(unsigned at = 1) {
    const auto began = now();
    propose(at);
    EXPECT_TRUE(cluster->run_until([&] { return commit(at) == cluster->raft(at).last_index(); }));
    return now() - began;
  }
  void set_option(bool is_on) {
    auto config = leader().config();
    config.follower_leases = is_on;
    ASSERT_TRUE(cluster->propose_config(1, config));
    cluster->settle();
  }
  void transfer_to(unsigned id) {
    leader().transfer(NodeId(id), cluster->now());
    cluster->settle();
    ASSERT_EQ(cluster->leader(), id);
  }

  TransferWindows windows;
  std::unique_ptr<test::Cluster> cluster;
  std::uint64_t tag = 0;
  Index committed;  // by any node
};

TEST_F(Grants, LetAVoterOrALearnerReadWithoutAMessage) {
  form({1, 2, 3}, {4});
  for (const unsigned id : {3U, 4U}) {
    EXPECT_FALSE(reads_locally(id));
    acquire(id);
    EXPECT_TRUE(reads_locally(id));
    ask(id);
    EXPECT_EQ(cluster->node(id).reads.at(tag), Index(1));
    EXPECT_TRUE(cluster->node(id).last.reads.front().by_lease);
    EXPECT_TRUE(cluster->network().empty());
  }
}

TEST_F(Grants, ServeNoLinearizableRead) {
  acquire(3);
  cluster->read(3, ++tag);
  cluster->drain(3);
  EXPECT_FALSE(cluster->node(3).reads.contains(tag));
  EXPECT_EQ(cluster->network().back().sent_at, Instant());
}

TEST_F(Grants, NeedTheOption) {
  set_option(false);
  ask(3);
  ASSERT_EQ(cluster->network().back().sent_at, Instant());
  auto& question = cluster->network().back();
  question.sent_at = now();
  question.log_index = leader().last_index();
  question.log_term = leader().last_term();
  cluster->settle();
  EXPECT_TRUE(cluster->node(3).reads.contains(tag));
  EXPECT_FALSE(has_lease(3));
}

TEST_F(Grants, AreRenewedUntilTenSecondsAfterTheLastRead) {
  acquire(3);
  EXPECT_FALSE(cluster->run_until([this] { return !has_lease(3); }, FollowerLease::kIdleTimeout));
  cluster->run_for(Leaseholders::kWait);
  EXPECT_FALSE(has_lease(3));
  cluster->isolate(3);
  EXPECT_EQ(commit_time(), Duration());
}

TEST_F(Grants, SetNoTimerInThePastBeforeALeaderIsKnown) {
  cluster->crash(3);
  cluster->restart(3);
  ASSERT_EQ(cluster->raft(3).leader(), NodeId());
  ask(3);
  EXPECT_EQ(cluster->node(3).last.wake_at, now());
  cluster->tick(3);
  EXPECT_GT(cluster->node(3).last.wake_at, now());
}

TEST_F(Grants, MakeTheLeaderAnnounceEachCommitAtOnce) {
  acquire(3);
  cluster->run_for(5s);
  propose();
  cluster->settle();
  EXPECT_EQ(commit(3), Index(2));
  EXPECT_EQ(commit(2), Index(1));
}

TEST_F(Grants, DelayACommitUntilTheLeaseholderHasTheEntry) {
  acquire(3);
  cluster->node(3).disk_paused = true;
  propose();
  cluster->settle();
  EXPECT_EQ(commit(1), Index(1));
  cluster->node(3).disk_paused = false;
  cluster->settle();
  EXPECT_EQ(commit(1), Index(2));
}

TEST_F(Grants, ToADeadNodeDelayWritesOnceForASecond) {
  cluster->run_for(7ms);  // between two heartbeats
  acquire(3);
  cluster->crash(3);
  EXPECT_EQ(commit_time(), 1s);
  EXPECT_EQ(commit_time(), Duration());
}

TEST_F(Grants, OutlastTheLeaseOnASlowClockIfTheLeadersIsFast) {
  acquire(3);
  cluster->isolate(3);
  EXPECT_GT(commit_time() * (100 - kMaxDriftPercent),
            FollowerLease::kDuration * (100 + kMaxDriftPercent));
}

TEST_F(Grants, DelayAnOfferToAnotherFollower) {
  offer_to(2);
  acquire(3);
  propose(1, 2);
  cluster->finish_writes(1);
  cluster->deliver_between(1, 2);
  cluster->finish_writes(2);
  EXPECT_EQ(commit(2), Index(1));

  cluster->deliver_between(1, 3);
  cluster->finish_writes(3);
  cluster->deliver_between(3, 1);
  cluster->deliver_between(1, 2);
  EXPECT_EQ(commit(2), Index(2));
}

TEST_F(Grants, DoNotDelayAnOfferToTheLeaseholderItself) {
  offer_to(3);
  acquire(3);
  propose(1, 3);
  cluster->finish_writes(1);
  cluster->deliver_between(1, 3);
  cluster->finish_writes(3);
  EXPECT_EQ(commit(3), Index(2));
  EXPECT_EQ(commit(1), Index(1));
}

TEST_F(Grants, ServeReadsOnlyIfTheWholeLogIsCommittedAndApplied) {
  acquire(3);
  propose();
  cluster->finish_writes(1);
  cluster->deliver_between(1, 3);
  cluster->finish_writes(3);
  cluster->deliver_between(3, 1);
  ASSERT_EQ(commit(1), Index(2));
  EXPECT_FALSE(reads_locally(3));
  ask(3);
  EXPECT_FALSE(cluster->node(3).reads.contains(tag));
  cluster->settle();
  EXPECT_EQ(cluster->node(3).reads.at(tag), Index(2));
  EXPECT_FALSE(cluster->raft(3).try_lease_read(Index(1), now()));
  EXPECT_TRUE(reads_locally(3));
}

TEST_F(Grants, BeginWhenTheirIndexIsCommitted) {
  cluster->cut(1, 3);
  ASSERT_EQ(commit_time(), Duration());
  ask(3);
  cluster->deliver_between(3, 1);
  cluster->deliver_between(1, 3);
  ASSERT_EQ(cluster->node(3).reads.at(tag), Index(2));
  EXPECT_FALSE(reads_locally(3));
  cluster->deliver(test::append_to(1, 3, 1, test::at(1, 1), {1}, 2));
  EXPECT_TRUE(reads_locally(3));
}

TEST_F(Grants, CountFromTheQuestion) {
  ask(3);
  cluster->deliver_between(3, 1);
  cluster->pass(FollowerLease::kDuration - 1ms);
  cluster->deliver_between(1, 3);
  EXPECT_TRUE(has_lease(3));
  cluster->pass(1ms);
  EXPECT_FALSE(has_lease(3));
}

TEST_F(Grants, DoNotReachTheNextProcess) {
  ask(3);
  cluster->deliver_between(3, 1);
  cluster->crash(3);
  cluster->restart(3);
  cluster->settle();
  cluster->run_for(100ms);
  EXPECT_FALSE(has_lease(3));
}

// Entry 2 of the next leader could as well be a configuration without the option.
TEST_F(Grants, EndWithTheirTermIfTheirIndexIsNotCommitted) {
  ask(3);
  cluster->deliver_between(3, 1);
  auto answer = cluster->network().back();
  ASSERT_EQ(answer.type, MessageType::kReadIndexReply);
  answer.log_index = answer.offer = Index(2);
  cluster->deliver(answer);
  cluster->deliver(test::append_to(2, 3, 2, test::at(1, 1), {2}, 2));
  ASSERT_EQ(commit(3), Index(2));
  EXPECT_FALSE(has_lease(3));
}

TEST_F(Grants, SurviveATransferAndDelayTheNextLeader) {
  acquire(3);
  cluster->isolate(3);
  transfer_to(2);
  EXPECT_TRUE(reads_locally(3));
  EXPECT_EQ(commit_time(2), Leaseholders::kWait);
}

TEST_F(Grants, DoNotDelayANewLeaderThatAllMembersAnswer) {
  acquire(3);
  transfer_to(2);
  EXPECT_EQ(commit_time(2), Duration());
  EXPECT_TRUE(reads_locally(3));
}

TEST_F(Grants, DelayANewLeaderWhoseNewestConfigurationLacksTheOption) {
  acquire(3);
  cluster->isolate(3);
  set_option(false);
  transfer_to(2);
  ASSERT_FALSE(cluster->raft(2).config().follower_leases);
  EXPECT_EQ(commit_time(2), Leaseholders::kWait);
}

TEST_F(Grants, DelayTheHeirOfARecovery) {
  form({1, 2, 3}, {4});
  acquire(4);
  cluster->crash(1);
  cluster->crash(3);
  cluster->isolate(4);
  cluster->raft(2).take_over(test::config_of({2}), Term(9), cluster->now());
  cluster->settle();
  EXPECT_EQ(commit_time(2), Leaseholders::kWait);
}

// The next leader may lack the entry that enables the option, and then waits for nobody.
TEST_F(Grants, AreNotMadeUnderAnUncommittedConfiguration) {
  set_option(false);
  cluster->run_for(100ms);
  cluster->node(2).disk_paused = cluster->node(3).disk_paused = true;
  set_option(true);
  ask(3);
  ASSERT_NE(cluster->network().back().sent_at, Instant());
  cluster->deliver_between(3, 1);
  ASSERT_EQ(cluster->network().back().type, MessageType::kReadIndexReply);
  EXPECT_EQ(cluster->network().back().sent_at, Instant());
}

// A leader that is elected between the two entries waits for nobody.
TEST_F(Grants, EndAtAConfigurationEntry) {
  acquire(3);
  set_option(false);
  set_option(true);
  ASSERT_EQ(commit(3), Index(3));
  EXPECT_FALSE(reads_locally(3));
  acquire(3);
}

TEST_F(Grants, DelayTheRemovalOfTheirHolder) {
  form({1, 2, 3}, {4});
  acquire(4);
  auto config = leader().config();
  config.learners.clear();
  ASSERT_TRUE(cluster->propose_config(1, config));
  EXPECT_EQ(commit_time(), Leaseholders::kWait);
}

TEST_F(Grants, StopWhenTheirHoldersDiskStalls) {
  acquire(3);
  cluster->node(3).disk_paused = true;
  EXPECT_LE(commit_time(), Leaseholders::kMaxLag + Leaseholders::kWait);
  cluster->run_for(2s);
  EXPECT_EQ(commit_time(), Duration());
  cluster->node(3).disk_paused = false;
  EXPECT_TRUE(cluster->run_until([this] { return has_lease(3); }, 1s));
}

TEST_F(Grants, AreSuspendedForAFollowerWhoseLeaseKeepsLapsing) {
  const auto lapse = [this] {
    cluster->cut(1, 3);
    EXPECT_GE(commit_time(), Leaseholders::kMaxLag);
    cluster->heal();
    cluster->run_for(2s);
  };
  const auto gets_lease = [this](unsigned id) {
    ask(id);
    cluster->settle();
    EXPECT_TRUE(cluster->node(id).reads.contains(tag)) << "the read is served either way";
    return has_lease(id);
  };
  acquire(3);
  lapse();
  cluster->run_for(Leaseholders::kLapseMemory);
  ASSERT_TRUE(gets_lease(3));
  lapse();
  ASSERT_TRUE(gets_lease(3)) << "the first lapse is forgotten";
  for (int round = 0; round < 2; ++round) {
    lapse();
    EXPECT_FALSE(gets_lease(3));
    EXPECT_TRUE(gets_lease(2));
    cluster->cut(1, 3);
    EXPECT_EQ(commit_time(), Duration());
    cluster->heal();
    cluster->run_for(Leaseholders::kSuspension);
    ASSERT_TRUE(gets_lease(3));
  }
}

TEST_F(Grants, AreNotSuspendedIfTheMajorityIsAsSlow) {
  acquire(3);
  for (int round = 0; round < 3; ++round) {
    cluster->node(2).disk_paused = cluster->node(3).disk_paused = true;
    propose();
    cluster->run_for(Leaseholders::kMaxLag + 100ms);
    for (const unsigned id : {2U, 3U}) {
      cluster->node(id).disk_paused = false;
      cluster->run_for(100ms);
    }
    EXPECT_TRUE(cluster->run_until([this] { return has_lease(3); }, 1s));
    ask(3);
  }
}

TEST_F(Grants, AreNotMadeToAReplicaThatLacksEntriesWhichLeftMemory) {
  cluster->node(3).disk_paused = true;
  ASSERT_EQ(commit_time(), Duration());
  leader().trim_window(0);
  ask(3);
  cluster->settle();
  EXPECT_EQ(commit_time(), Duration());
}

// The acknowledgement from before the restart lets the leader commit entry 2 without waiting.
TEST_F(Grants, AreNotMadeToAReplicaThatRestartsFromAnOlderCopyOfItsDisk) {
  const auto copy = cluster->node(3).disk;
  cluster->node(1).disk_paused = cluster->node(2).disk_paused = true;
  propose();
  cluster->settle();
  ASSERT_EQ(cluster->node(3).disk.last(), Index(2));
  cluster->crash(3);
  cluster->node(3).disk = copy;
  cluster->restart(3);
  ASSERT_TRUE(cluster->run_until([this] { return cluster->raft(3).leader() == NodeId(1); }));
  ask(3);
  cluster->settle();
  ASSERT_EQ(cluster->node(3).reads.at(tag), Index(1));

  cluster->node(1).disk_paused = cluster->node(2).disk_paused = false;
  cluster->settle();
  ASSERT_EQ(commit(1), Index(2));
  EXPECT_FALSE(reads_locally(3) && commit(3) < Index(2));
  EXPECT_TRUE(cluster->run_until([this] { return reads_locally(3); }, 2s));
  EXPECT_EQ(commit(3), Index(2));
}

// An older copy can also have the entries of an earlier leader in place of the acknowledged ones.
TEST_F(Grants, AreNotMadeToAReplicaWhoseLogDiffersFromTheLeaders) {
  transfer_to(2);
  cluster->run_for(2s);
  ask(3);
  auto& question = cluster->network().back();
  ASSERT_EQ((Position{question.log_index, question.log_term}), test::at(2, 2));
  question.log_term = Term(1);
  cluster->settle();
  EXPECT_TRUE(cluster->node(3).reads.contains(tag));
  EXPECT_FALSE(has_lease(3));
}

TEST(GrantOption, AddsBytesToAConfigurationOnlyIfItIsSet) {
  auto config = test::config_of({1, 2}, {3});
  EXPECT_EQ(encode(config), Bytes("\2\1\2\0\1\3", 6));
  config.follower_leases = true;
  EXPECT_EQ(encode(config), Bytes("\2\1\2\0\1\3\0\0\1", 9));
  Config decoded;
  for (const std::uint64_t placement : {0U, 7U}) {
    config.placement = placement;
    ASSERT_TRUE(decode(encode(config), decoded));
    EXPECT_EQ(decoded, config);
    EXPECT_FALSE(decode(encode(config) + '\1', decoded));
  }
  ASSERT_TRUE(decode(encode(test::config_of({1})), decoded));
  EXPECT_FALSE(decoded.follower_leases);
}

}  // namespace
}  // namespace kvorum::raft::grant_test
