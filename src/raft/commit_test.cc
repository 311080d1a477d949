// When followers learn that an entry is committed.
#include <gtest/gtest.h>

#include <map>

#include "raft/test_cluster.h"

namespace kvorum::raft::commit_test {
namespace {

class CommitNotice : public testing::Test {
 protected:
  CommitNotice() {
    cluster.elect(1);
    cluster.run_for(1s);
    cluster.on_deliver = [this](const Message& message, bool) {
      heartbeats += message.type == MessageType::kHeartbeat ? 1 : 0;
    };
  }

  void write() {
    heartbeats = 0;
    ASSERT_TRUE(cluster.propose(1, "x"));
    cluster.drain(1);
    cluster.settle();
  }
  bool is_current(unsigned id) { return cluster.raft(id).commit() == cluster.raft(1).commit(); }

  test::Cluster cluster{test::ClusterSetup{}};
  int heartbeats = 0;
};

TEST_F(CommitNotice, CostsNoMessageWithoutLocalReads) {
  write();
  EXPECT_EQ(heartbeats, 0);
  EXPECT_FALSE(is_current(2));
}

TEST_F(CommitNotice, GoesOnlyToFollowersWithLocalReads) {
  for (const unsigned reader : {2U, 3U}) {
    cluster.raft(reader).note_local_read();
    write();
    EXPECT_EQ(heartbeats, 1);
    EXPECT_TRUE(is_current(reader));
    EXPECT_FALSE(is_current(5 - reader));
    cluster.run_for(2s);
  }
}

TEST_F(CommitNotice, DoesNotWaitForTheAcknowledgementOfAWaitingFollower) {
  cluster.node(3).disk_paused = true;
  ASSERT_TRUE(cluster.propose(1, "x", 3));
  cluster.drain(1);
  cluster.settle();
  EXPECT_EQ(cluster.raft(3).commit(), cluster.raft(1).last_index());
  EXPECT_EQ(heartbeats, 0);
}

TEST_F(CommitNotice, EndsASecondAfterTheLastLocalRead) {
  cluster.raft(2).note_local_read();
  cluster.run_for(800ms);
  write();
  EXPECT_TRUE(is_current(2));
  cluster.run_for(300ms);
  write();
  EXPECT_EQ(heartbeats, 0);
}

class CommitNoticeWithLeases : public testing::Test {
 protected:
  CommitNoticeWithLeases() {
    cluster.elect(1);
    cluster.run_for(1s);
    cluster.on_deliver = [this](const Message& message, bool) { ++sent[message.type]; };
  }

  test::Cluster cluster{test::ClusterSetup{.options = {.self = {}, .leases = true}}};
  std::map<MessageType, int> sent;
};

TEST_F(CommitNoticeWithLeases, GetsNoReply) {
  cluster.raft(2).note_local_read();
  ASSERT_TRUE(cluster.propose(1, "x"));
  cluster.settle();
  EXPECT_EQ(cluster.raft(2).commit(), cluster.raft(1).last_index());
  EXPECT_EQ(sent[MessageType::kHeartbeat], 1);
  EXPECT_EQ(sent[MessageType::kHeartbeatReply], 0);
}

TEST_F(CommitNoticeWithLeases, LeavesLeasesAndReadsToTheOtherHeartbeats) {
  for (int i = 0; i < 100; ++i) {
    cluster.raft(2).note_local_read();
    cluster.raft(3).note_local_read();
    ASSERT_TRUE(cluster.propose(1, "x"));
    cluster.run_for(7ms);
    ASSERT_TRUE(cluster.raft(1).has_lease(cluster.now().mono));
  }
  cluster.read(1, 1);
  cluster.settle();
  EXPECT_EQ(cluster.node(1).reads.size(), 1U);
}

TEST_F(CommitNoticeWithLeases, IsRefusedByAFollowerThatHasLostEntries) {
  auto notice = test::message(MessageType::kHeartbeat, 1, 2, cluster.raft(1).term().value());
  notice.commit = cluster.raft(2).last_index().next();
  cluster.deliver(notice);
  ASSERT_EQ(cluster.node(2).last.send_now.size(), 1U);
  EXPECT_TRUE(cluster.node(2).last.send_now.front().reject);
}

class StoredCommit : public testing::Test {
 protected:
  static constexpr Duration kDelay = 100ms;

  StoredCommit() {
    cluster.elect(1);
    cluster.run_for(1s);
    cluster.on_drain = [this](const test::Node& node) {
      if (node.id == NodeId(1) && node.last.hard_state) {
        ++(node.last.append.empty() ? alone : with_entries);
        EXPECT_EQ(node.last.must_sync, !node.last.append.empty());
      }
    };
  }

  void write() {
    ASSERT_TRUE(cluster.propose(1, "x"));
    cluster.settle();
  }
  Index on_disk(unsigned id) { return cluster.node(id).disk.hard.commit; }

  test::Cluster cluster{test::ClusterSetup{.options = {.self = {}, .commit_store_delay = kDelay}}};
  int alone = 0;  // hard states of the leader
  int with_entries = 0;
};

TEST_F(StoredCommit, JoinsFewOfManyWritesAndNeverLagsMoreThanTheDelay) {
  constexpr int kWrites = 1000;  // one in each millisecond
  for (int i = 0; i < kWrites; ++i) {
    write();
    cluster.run_for(1ms);
    ASSERT_LE(cluster.raft(1).commit() - on_disk(1), 100U);
  }
  EXPECT_LE(with_entries, 20);
  EXPECT_EQ(alone, 0);
}

TEST_F(StoredCommit, IsWrittenOnceIfNoEntryFollows) {
  write();
  EXPECT_LT(on_disk(1), cluster.raft(1).commit());
  cluster.run_for(kDelay);
  EXPECT_EQ(on_disk(1), cluster.raft(1).last_index());
  cluster.run_for(1s);
  EXPECT_EQ(on_disk(2), cluster.raft(1).last_index());
  EXPECT_EQ(alone, 1);
  EXPECT_EQ(with_entries, 0);
}

TEST_F(StoredCommit, JoinsANewTerm) {
  write();
  cluster.on_drain = nullptr;
  const auto commit = cluster.raft(1).commit();
  const auto term = cluster.raft(1).term().value() + 1;
  cluster.deliver(test::message(MessageType::kHeartbeat, 2, 1, term));
  EXPECT_EQ(cluster.node(1).last.hard_state, (HardState{Term(term), NodeId(), commit}));
}

TEST_F(StoredCommit, JoinsEachConfiguration) {
  for (const auto& config : {test::config_of({1, 2}, {3}), test::config_of({1, 2, 3})}) {
    write();
    const auto commit = cluster.raft(1).commit();
    ASSERT_TRUE(cluster.propose_config(1, config));
    cluster.settle();
    EXPECT_EQ(on_disk(1), commit);
    EXPECT_EQ(on_disk(2), commit);
  }
}

TEST_F(StoredCommit, IsWrittenOnRequest) {
  write();
  auto& leader = cluster.raft(1);
  leader.store_commit();
  cluster.drain(1);
  EXPECT_LT(leader.stored_commit(), leader.commit());
  cluster.finish_writes(1);
  EXPECT_EQ(leader.stored_commit(), leader.commit());
  leader.store_commit();
  cluster.run_for(1s);
  EXPECT_EQ(alone, 1);
}

TEST_F(StoredCommit, ACrashBeforeItLosesNoEntry) {
  write();
  write();
  cluster.on_drain = nullptr;
  const auto commit = cluster.raft(1).commit();
  for (const unsigned id : {1U, 2U, 3U}) {
    cluster.crash(id);
    cluster.restart(id);
    EXPECT_EQ(cluster.raft(id).commit(), commit - 2);
  }
  cluster.run_for(3s);
  for (const unsigned id : {1U, 2U, 3U}) {
    EXPECT_GT(cluster.node(id).machine.applied, commit);
  }
}

TEST(LogWindow, ALeaderKeepsLongEntriesOnlyWhileAFollowerLacksThem) {
  constexpr std::size_t kEntryBytes = std::size_t{3} << 20;
  test::Cluster cluster(test::ClusterSetup{});
  cluster.elect(1);
  cluster.node(3).disk_paused = true;
  ASSERT_TRUE(cluster.propose(1, std::string(kEntryBytes, 'x')));
  cluster.drain(1);
  cluster.run_for(100ms);
  EXPECT_GT(cluster.raft(1).trim_window(SIZE_MAX), kEntryBytes);
  cluster.node(3).disk_paused = false;
  cluster.run_for(100ms);
  EXPECT_LT(cluster.raft(1).trim_window(SIZE_MAX), kEntryBytes);
}

}  // namespace
}  // namespace kvorum::raft::commit_test
