// Snapshots of three chunks, for a follower that has a window.
#include <gmock/gmock.h>

#include <algorithm>

#include "raft/test_cluster.h"
#include "raft/transfer_windows.h"

namespace kvorum::raft::test::snapshot_test {
namespace {

using testing::ElementsAre;

constexpr NodeId kFollower(3);

struct SnapshotWindow : testing::Test {
  void SetUp() override {
    windows.set_round_trip(kFollower, 150ms);
    cluster.elect(1);
    cluster.isolate(3);
    for (int i = 0; i < 5; ++i) {
      ASSERT_TRUE(cluster.propose(1, "x"));
      cluster.settle();
    }
    cluster.checkpoint(1);
    cluster.compact(1, Index(5));
    cluster.heal();
    cluster.on_drain = [this](Node& node) {
      for (const auto& message : node.last.send_now) {
        if (message.type == MessageType::kSnapshot) {
          sent.push_back(message.chunk);
          streams.insert(message.tag);
        }
      }
      std::erase_if(cluster.network(), [this](const Message& message) {
        return lost.erase({message.type, message.chunk}) > 0;
      });
    };
  }
  void begin() {
    ASSERT_TRUE(cluster.run_until([this] { return !sent.empty(); }));
    cluster.run_for(20ms);
  }
  void finish() {
    cluster.node(3).disk_paused = false;
    cluster.run_for(1s);
    EXPECT_EQ(cluster.node(3).machine.digest, cluster.node(1).machine.digest);
    EXPECT_EQ(windows.held_bytes(), 0U);
  }
  ClusterSetup setup() {
    ClusterSetup made;
    made.options.window_bytes = 0;
    made.options.windows = &windows;
    return made;
  }

  TransferWindows windows;
  Cluster cluster{setup()};
  std::set<std::pair<MessageType, std::uint64_t>> lost;  // once each
  std::vector<std::uint64_t> sent;
  std::set<std::uint64_t> streams;
};

TEST_F(SnapshotWindow, ChunksDoNotWaitAndATimeoutRepeatsOnlyTwo) {
  cluster.node(3).disk_paused = true;
  begin();
  EXPECT_THAT(sent, ElementsAre(0, 1, 2));
  EXPECT_GT(windows.held_bytes(), 0U);
  cluster.run_for(400ms);
  EXPECT_THAT(sent, ElementsAre(0, 1, 2, 0, 2));
  finish();
}

TEST_F(SnapshotWindow, AGapIsFilledAtOnceInTheSameStream) {
  lost = {{MessageType::kSnapshot, 1}};
  begin();
  EXPECT_EQ(cluster.node(3).machine.digest, cluster.node(1).machine.digest);
  EXPECT_EQ(streams.size(), 1U);
}

TEST_F(SnapshotWindow, TheRejectionsBehindOneGapCauseOneResend) {
  lost = {{MessageType::kSnapshot, 0}};
  begin();
  finish();
  EXPECT_EQ(std::ranges::count(sent, 0U), 2);
  EXPECT_EQ(streams.size(), 1U);
}

TEST_F(SnapshotWindow, AnAcknowledgementCoversEarlierChunks) {
  lost = {{MessageType::kSnapshotReply, 0}, {MessageType::kSnapshotReply, 1}};
  begin();
  finish();
  EXPECT_THAT(sent, ElementsAre(0, 1, 2));
}

TEST_F(SnapshotWindow, ARestartedFollowerGetsANewStream) {
  lost = {{MessageType::kSnapshot, 2}};
  begin();
  cluster.crash(3);
  cluster.restart(3);
  finish();
  EXPECT_EQ(streams.size(), 2U);
}

TEST_F(SnapshotWindow, ADeadFollowerReleasesItsWindow) {
  cluster.node(3).disk_paused = true;
  begin();
  cluster.crash(3);
  cluster.run_for(61s);
  EXPECT_EQ(windows.held_bytes(), 0U);
  cluster.restart(3);
  finish();
}

TEST_F(SnapshotWindow, ABacklogLeavesOneChunkInFlight) {
  windows.set_link_state(kFollower, {.bulk_queued = 1});
  cluster.node(3).disk_paused = true;
  begin();
  EXPECT_THAT(sent, ElementsAre(0));
  finish();
}

TEST_F(SnapshotWindow, AChunkIsRepeatedOnlyOnceTheLinkHasSentIt) {
  windows.set_link_state(kFollower, {.bulk_queued = 10});
  lost = {{MessageType::kSnapshot, 0}};
  begin();
  cluster.run_for(2s);
  EXPECT_EQ(std::ranges::count(sent, 0U), 1);
  windows.set_link_state(kFollower, {.bulk_queued = 20, .bulk_sent = 10});
  finish();
}

TEST_F(SnapshotWindow, ALoadingFollowerIgnoresSnapshotsAndDoesNotCampaign) {
  cluster.raft(3).set_loading(true);
  begin();
  EXPECT_NE(cluster.node(3).machine.digest, cluster.node(1).machine.digest);
  cluster.isolate(3);
  cluster.run_for(2s);
  EXPECT_EQ(cluster.raft(3).role(), Role::kFollower);
  cluster.raft(3).set_loading(false);
  cluster.run_for(1s);
  EXPECT_EQ(cluster.raft(3).role(), Role::kPreCandidate);
  cluster.heal();
  finish();
}

TEST_F(SnapshotWindow, TransfersShareTheWindowOfAPeerAndTheLimitOfTheNode) {
  TransferWindows::Share other(&windows, kFollower);
  other.set(TransferWindows::kMaxBytes);
  cluster.node(3).disk_paused = true;
  begin();
  EXPECT_THAT(sent, ElementsAre(0));
  other.set(0);
  EXPECT_TRUE(other.has_room());
  windows.set_limit(1);
  EXPECT_FALSE(other.has_room());
  finish();
}

}  // namespace
}  // namespace kvorum::raft::test::snapshot_test
