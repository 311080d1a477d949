// A distant follower commits its own write, without waiting for the leader to hear of it.
#include "raft/commit_offers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "raft/test_cluster.h"
#include "raft/transfer_windows.h"

namespace kvorum::raft::commit_offers_test {
namespace {

using testing::ElementsAre;

class Offers : public testing::Test {
 protected:
  Offers() { form({1, 2, 3}); }

  // Node 1 leads, and every node has committed entry 1.
  void form(const std::vector<unsigned>& voters, const std::vector<unsigned>& learners = {}) {
    for (unsigned id = 1; id <= 5; ++id) {
      windows.set_round_trip(NodeId(id), 70ms);
    }
    test::ClusterSetup setup{.voters = voters, .learners = learners, .offers = true};
    setup.options.windows = &windows;
    setup.options.leases = true;
    cluster = std::make_unique<test::Cluster>(setup);
    cluster->elect(1);
    cluster->run_for(100ms);
    cluster->on_drain = [this](test::Node& node) {
      for (const auto& message : node.last.send_now) {
        if (message.type != MessageType::kReadIndexReply && message.offer) {
          offers.push_back(test::to_string(message));
        }
      }
    };
  }

  Raft& leader() { return cluster->raft(1); }
  Index commit(unsigned id) { return cluster->raft(id).commit(); }
  void propose(unsigned origin, const std::string& payload = "x") {
    ASSERT_TRUE(cluster->propose(1, payload, origin));
    cluster->drain(1);
  }
  void receive_and_sync(unsigned id) {
    cluster->deliver_between(1, id);
    cluster->finish_writes(id);
  }
  // The origin's acknowledgement does not reach the leader.
  void write_at(unsigned origin, const std::string& payload = "x") {
    propose(origin, payload);
    cluster->finish_writes(1);
    receive_and_sync(origin);
  }
  bool makes_offer(unsigned origin = 2, const std::string& payload = "x") {
    offers.clear();
    write_at(origin, payload);
    cluster->settle();
    EXPECT_EQ(commit(origin), leader().last_index());
    return !offers.empty();
  }
  void ask(unsigned id, std::uint64_t tag) {
    cluster->read(id, tag);
    cluster->drain(id);
    cluster->deliver_between(id, 1);
  }
  static Message with_offer(Message append, std::uint64_t index) {
    append.offer = Index(index);
    append.disk = Incarnation(append.to.value());
    return append;
  }

  TransferWindows windows;
  std::unique_ptr<test::Cluster> cluster;
  std::vector<std::string> offers;
};

TEST_F(Offers, AFollowerCommitsItsWriteBeforeTheLeader) {
  write_at(2);
  EXPECT_THAT(offers, ElementsAre("n1->n2 append t1 prev 2/1 commit 1 offer 2"));
  EXPECT_EQ(cluster->node(2).machine.applied, Index(2));
  EXPECT_EQ(commit(1), Index(1));
  cluster->run_for(100ms);
  EXPECT_EQ(commit(1), Index(2));
  EXPECT_EQ(offers.size(), 1U);
}

TEST_F(Offers, CoverNoMoreThanTheFollowerWaitsFor) {
  propose(2);
  write_at(1);
  receive_and_sync(2);
  EXPECT_EQ(commit(2), Index(2));
  EXPECT_EQ(offers.size(), 1U);
}

TEST_F(Offers, WaitForTheLeadersSync) {
  propose(2);
  receive_and_sync(2);
  EXPECT_EQ(commit(2), Index(1));
  cluster->finish_writes(1);
  cluster->deliver_between(1, 2);
  EXPECT_EQ(commit(2), Index(2));
}

TEST_F(Offers, WaitForTheFollowersSync) {
  propose(2);
  cluster->finish_writes(1);
  cluster->deliver_between(1, 2);
  EXPECT_EQ(commit(2), Index(1));
  cluster->finish_writes(2);
  EXPECT_EQ(commit(2), Index(2));
}

TEST_F(Offers, FiveVotersNeedAThirdDisk) {
  form({1, 2, 3, 4, 5});
  write_at(2);
  EXPECT_EQ(commit(2), Index(1));
  receive_and_sync(3);
  cluster->deliver_between(3, 1);
  cluster->deliver_between(1, 2);
  EXPECT_EQ(commit(2), Index(2));
  EXPECT_EQ(commit(1), Index(1));
}

// Raft paper, figure 8.
TEST_F(Offers, CommitNoEntryOfAnEarlierTermByItself) {
  cluster->deliver(with_offer(test::append_to(1, 2, 4, test::at(1, 1), {2, 2, 2}), 6));
  cluster->finish_writes(2);
  EXPECT_EQ(commit(2), Index(1));
  cluster->deliver(test::append_to(1, 2, 4, test::at(4, 2), {4}));
  cluster->finish_writes(2);
  EXPECT_EQ(commit(2), Index(5));
}

// Node 1 alone has entries 2 to 4 of term 2, and node 3 alone another entry 2, of term 3. Node 2
// must not commit its write of term 5 because of the offer of term 4, since that write can be lost.
TEST_F(Offers, EndWithTheirTerm) {
  test::restart_with(*cluster, 1, {1, 2, 2, 2, 4, 4}, 4);
  test::restart_with(*cluster, 3, {1, 3}, 4);
  cluster->deliver(with_offer(test::append_to(1, 2, 4, test::at(1, 1), {2, 2, 2}), 6));
  cluster->finish_writes(2);
  cluster->network().clear();

  cluster->isolate(1);
  cluster->pass(1s);
  cluster->campaign(3);
  while (cluster->raft(3).role() != Role::kLeader) {
    cluster->finish_writes(3);
    cluster->deliver_between(3, 2);
    cluster->finish_writes(2);
    cluster->deliver_between(2, 3);
  }
  cluster->node(3).disk_paused = true;
  ASSERT_TRUE(cluster->propose(3, "write", 2));
  cluster->settle();
  ASSERT_THAT(test::terms_on_disk(*cluster, 2), ElementsAre(1, 3, 5, 5));
  EXPECT_EQ(commit(2), Index(1));

  cluster->crash(3);
  cluster->restart(3);
  cluster->node(3).disk_paused = false;
  cluster->heal();
  cluster->isolate(2);
  ASSERT_TRUE(cluster->run_until([this] { return cluster->leader() == 1; }));
  cluster->heal();
  cluster->run_for(2s);
  EXPECT_THAT(test::terms_on_disk(*cluster, 2), ElementsAre(1, 2, 2, 2, 4, 4, 6));
}

TEST_F(Offers, CountOnOneDisk) {
  propose(2);
  cluster->finish_writes(1);
  cluster->raft(2).step(Trust{NodeId(2), false, Incarnation(22)});
  receive_and_sync(2);
  EXPECT_EQ(offers.size(), 1U);
  EXPECT_EQ(commit(2), Index(1));
}

TEST_F(Offers, AFollowersReadSeesAWriteThatTheLeaderHasNotCommitted) {
  write_at(2);
  ask(3, 7);
  cluster->deliver_between(1, 3);
  EXPECT_FALSE(cluster->node(3).reads.contains(7));
  cluster->finish_writes(3);
  EXPECT_EQ(cluster->node(3).reads.at(7), Index(2)) << "it gets an offer too";
  EXPECT_EQ(commit(1), Index(1));
}

TEST_F(Offers, TheLeadersReadsSeeAWriteThatItHasNotCommitted) {
  write_at(2);
  ASSERT_TRUE(leader().has_lease(cluster->now().mono));
  EXPECT_FALSE(leader().try_lease_read(Index(1), cluster->now().mono));
  leader().lease_barrier(7, cluster->now());
  ask(1, 8);
  cluster->settle();
  EXPECT_EQ(cluster->node(1).reads.at(7), Index(2));
  EXPECT_EQ(cluster->node(1).reads.at(8), Index(2));
  EXPECT_TRUE(leader().try_lease_read(Index(2), cluster->now().mono));
}

TEST_F(Offers, ReadsCoverThemAfterTheFollowersDiskIsReplaced) {
  write_at(2);
  cluster->network().clear();
  leader().step(Trust{NodeId(2), false, Incarnation(22)});
  ask(1, 7);
  cluster->run_for(1s);
  EXPECT_EQ(cluster->node(1).reads.at(7), Index(2));
}

TEST_F(Offers, AReadFailsIfTheLeaderChangesBeforeItsIndexIsCommitted) {
  propose(2);
  propose(2);
  cluster->finish_writes(1);
  cluster->network().clear();
  leader().lease_barrier(7, cluster->now());
  ask(3, 8);
  cluster->deliver_between(1, 3);
  cluster->isolate(1);
  ASSERT_TRUE(cluster->run_until([this] { return cluster->leader() > 1; }));
  cluster->run_for(1s);
  ASSERT_EQ(commit(3), Index(2)) << "the log ends before the index of the reads";
  EXPECT_THAT(cluster->node(1).failed, ElementsAre(7));
  EXPECT_THAT(cluster->node(3).failed, ElementsAre(8));
  EXPECT_TRUE(cluster->node(3).reads.empty());
}

TEST_F(Offers, AFollowersWriteAndReadDoNotDelayEachOther) {
  form({1, 2, 3}, {4});
  propose(4);
  write_at(2);
  ask(4, 7);
  cluster->deliver_between(1, 3);
  cluster->deliver_between(3, 1);  // confirms the read, and acknowledges nothing
  Message ack = test::message(MessageType::kAppendReply, 3, 1, 1);
  ack.log_index = Index(2);
  cluster->deliver(ack);
  cluster->deliver_between(1, 4);
  EXPECT_EQ(commit(4), Index(2));
  cluster->deliver_between(2, 1);
  cluster->deliver_between(1, 4);
  EXPECT_EQ(cluster->node(4).reads.at(7), Index(3));
}

TEST_F(Offers, PauseForAMinuteAfterALeaseRead) {
  ASSERT_TRUE(leader().try_lease_read(commit(1), cluster->now().mono));
  cluster->run_for(59s);
  EXPECT_FALSE(makes_offer());
  cluster->run_for(1s);
  EXPECT_TRUE(makes_offer());
  cluster->raft(3).lease_barrier(7, cluster->now());
  cluster->settle();
  EXPECT_FALSE(makes_offer());
}

TEST_F(Offers, NeedPermission) {
  leader().allow_offers(false);
  EXPECT_FALSE(makes_offer());
}

TEST_F(Offers, AreNotMadeOnALan) {
  windows.set_round_trip(NodeId(2), CommitOffers::kMinRoundTrip - Duration(1));
  EXPECT_FALSE(makes_offer(2));
  EXPECT_TRUE(makes_offer(3));
}

TEST_F(Offers, AreNotMadeBehindLongEntries) {
  EXPECT_FALSE(makes_offer(2, std::string(CommitOffers::kMaxUncommittedBytes, 'x')));
  EXPECT_TRUE(makes_offer());
}

TEST_F(Offers, AreMadeOnlyToVotersThatCount) {
  form({1, 2, 3}, {4});
  EXPECT_FALSE(makes_offer(4));
  leader().step(Trust{NodeId(2), false, Incarnation(22)});
  cluster->run_for(100ms);
  EXPECT_FALSE(makes_offer(2));
}

}  // namespace
}  // namespace kvorum::raft::commit_offers_test
