#include "node/replication/ordered/checkpoint/transfer_queue.h"

#include <gtest/gtest.h>

#include "node/base/test_runtime.h"

namespace kvorum::node::transfer_queue_test {
namespace {

constexpr PartitionId kMain(1);
constexpr NodeId kPeer(2);
constexpr std::size_t kLoadBytes = std::size_t{1} << 20;

struct TransferQueueTest : RuntimeFixture {
  void make_busy() {
    for (std::int64_t i = 0; i < Pacer::kBusyEvents; ++i) {
      runtime.pacer().on_request();
    }
    runtime.pacer().end_interval(now().mono);
  }
  static DiskJob load(NodeId peer = kPeer) {
    return LoadJob{kMain, {peer, Index(1), Index(9), kLoadBytes}};
  }
  // Returns the number of jobs for the reading thread.
  std::size_t drain(std::vector<DiskJob> jobs = {}, const store::Batch& batch = {}) {
    out.clear();
    out.transfers = std::move(jobs);
    queue.drain(batch, out);
    return out.fetches.size();
  }
  std::size_t loaded_bytes() const {
    return std::get<LoadJob>(out.fetches.at(0)).request.max_bytes;
  }

  TransferQueue queue{runtime};
};

TEST_F(TransferQueueTest, AnIdleNodeReadsLargeChunksWithoutPauses) {
  EXPECT_EQ(drain({load(), load()}), 2U);
  EXPECT_EQ(loaded_bytes(), kTransferChunkBytes);
  EXPECT_TRUE(out.disk.empty());
}

TEST_F(TransferQueueTest, ABusyNodePausesBetweenSmallChunksForEachPeer) {
  make_busy();
  EXPECT_EQ(drain({load(), load(), load(NodeId(3))}), 2U);
  EXPECT_EQ(loaded_bytes(), Pacer::kSmallChunkBytes);
  EXPECT_EQ(runtime.timers().next(), now().mono + Pacer::kPause);
  EXPECT_EQ(drain(), 0U);
  elapse(Pacer::kPause);
  EXPECT_EQ(drain(), 1U);
  EXPECT_EQ(runtime.timers().next(), Instant::max());
}

TEST_F(TransferQueueTest, ALateLoopDoublesThePausesUpToALimitAndRecoversGradually) {
  auto& pacer = runtime.pacer();
  for (const int factor : {2, 4, 8, 16, 16}) {
    pacer.on_timer_delay(2 * Pacer::kLateDelay);
    make_busy();
    EXPECT_TRUE(pacer.is_late(now().mono));
    pacer.on_chunk(kPeer, Pacer::kSmallChunkBytes, now().mono);
    EXPECT_EQ(pacer.ready_at(kPeer), now().mono + factor * Pacer::kPause);
  }
  pacer.on_timer_delay(Pacer::kLateDelay / 2);
  make_busy();
  EXPECT_FALSE(pacer.is_late(now().mono));
  EXPECT_EQ(pacer.worst_slowdown(), 15);
}

TEST_F(TransferQueueTest, ALoopIsLateOnlyIfItIsHeldUpForMostOfAnInterval) {
  auto& pacer = runtime.pacer();
  for (const Duration stall : {30ms, 60ms}) {
    for (int sample = 0; sample < 10; ++sample) {
      pacer.on_timer_delay(Pacer::kLateDelay / 2);
    }
    pacer.on_timer_delay(stall);
    make_busy();
    EXPECT_EQ(pacer.is_late(now().mono), stall == 60ms);
  }
}

TEST_F(TransferQueueTest, ALateReceiverSlowsOnlyItsOwnTransfers) {
  runtime.pacer().set_peer_late(kPeer, true);
  runtime.pacer().end_interval(now().mono);
  EXPECT_EQ(drain({load(), load(), load(NodeId(3)), load(NodeId(3))}), 3U);
  EXPECT_EQ(runtime.timers().next(), now().mono + 2 * Pacer::kPause);
}

TEST_F(TransferQueueTest, OnlyAFewReadsOfOnePeerAreInProgress) {
  EXPECT_EQ(drain(std::vector(5, load())), 4U);
  queue.on_read(kPeer, 1);
  EXPECT_EQ(drain(), 1U);
}

TEST_F(TransferQueueTest, APeerOutrunsTheWritesAndABackupDoesNot) {
  make_busy();
  runtime.pacer().on_chunk(Pacer::kBackup, Pacer::kSmallChunkBytes, now().mono);
  EXPECT_EQ(drain({load(), load()}), 1U);
  const Entry entry{Term(1), Index(10), EntryType::kCommands, WallMs(), share(Bytes(50'000, 'x'))};
  store::Batch batch;
  batch.operations.emplace_back(store::AppendLog{kMain, {entry}});
  EXPECT_EQ(drain({}, batch), 1U);
  EXPECT_EQ(loaded_bytes(), Pacer::kCatchUpFactor * entry.byte_size());
  EXPECT_EQ(runtime.pacer().ready_at(Pacer::kBackup), now().mono + Pacer::kPause);
}

TEST_F(TransferQueueTest, ABackupOnALateNodePausesOnlyAsLongAsItsChunkTook) {
  auto& pacer = runtime.pacer();
  for (int interval = 0; interval < 4; ++interval) {
    pacer.on_timer_delay(2 * Pacer::kLateDelay);
    make_busy();
  }
  ASSERT_EQ(pacer.worst_slowdown(), Pacer::kMaxSlowdown);
  pacer.on_chunk(Pacer::kBackup, Pacer::kBackupChunkBytes, now().mono);
  const auto read_at = pacer.ready_at(Pacer::kBackup) + 3ms;
  pacer.on_chunk(Pacer::kBackup, Pacer::kBackupChunkBytes, read_at);
  EXPECT_EQ(pacer.ready_at(Pacer::kBackup), read_at + 3ms);
}

TEST_F(TransferQueueTest, AnOversizedChunkIsPaidForWithTimeOrWithCredit) {
  constexpr auto kExcess = 16 * Pacer::kSmallChunkBytes;
  make_busy();
  EXPECT_EQ(drain({load()}), 1U);
  queue.on_read(kPeer, Pacer::kSmallChunkBytes + kExcess);
  runtime.pacer().on_log_write(kExcess / Pacer::kCatchUpFactor - 1);
  EXPECT_EQ(drain({load()}), 0U);
  EXPECT_EQ(runtime.timers().next(), now().mono + 16 * Pacer::kPause);
  runtime.pacer().on_log_write(1);
  EXPECT_EQ(drain(), 1U);
}

TEST_F(TransferQueueTest, AReadWaitsOnlyForTheBulkDataThatWasQueuedBeforeIt) {
  runtime.windows().set_link_state(kPeer, {.bulk_queued = 1});
  EXPECT_EQ(drain({load(), load(NodeId(3))}), 1U);
  runtime.windows().set_link_state(kPeer, {.has_backlog = true, .bulk_queued = 9, .bulk_sent = 1});
  EXPECT_EQ(drain(), 1U);
}

TEST_F(TransferQueueTest, LaterJobsWaitForTheCursorOfASnapshot) {
  EXPECT_EQ(drain({SnapshotJob{kMain, {kPeer, 0}}, load()}), 0U);
  ASSERT_EQ(out.disk.size(), 1U);
  auto opened = std::get<CursorJob>(out.disk[0]);
  const auto memory = store::open_mem();
  opened.cursor = memory->rows(kMain, Generation(1));
  queue.on_opened(opened);
  ASSERT_EQ(drain(), 2U);
  EXPECT_EQ(std::get<SnapshotJob>(out.fetches[0]).cursor, opened.cursor);
}

TEST_F(TransferQueueTest, DroppingAPartitionClosesItsCursors) {
  drain({load()});
  store::Batch batch;
  batch.operations.emplace_back(store::DropPartition{kMain});
  ASSERT_EQ(drain({}, batch), 2U);
  for (const auto& job : out.fetches) {
    EXPECT_EQ(std::get<SnapshotJob>(job).request.chunk, SnapshotJob::kClose);
  }
}

}  // namespace
}  // namespace kvorum::node::transfer_queue_test
