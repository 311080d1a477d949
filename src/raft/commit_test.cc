// When followers learn that an entry is committed.
#include <gtest/gtest.h>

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
