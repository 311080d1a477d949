// Partitions that are rewritten from memory, and what interrupts that.
#include <gtest/gtest.h>

#include "base/test_mutant.h"
#include "kv/machine/test_log.h"
#include "node/replication/ordered/checkpoint/rewrite_policy.h"
#include "node/tests/test_cluster.h"

namespace kvorum::node::rewrite_test {
namespace {

constexpr PartitionId kData{1};
constexpr std::uint64_t kBlock = std::uint64_t{1} << 32;
constexpr int kKeys = 200;
constexpr int kManyKeys = 4000;  // even an urgent rewrite of these takes a while
constexpr Duration kInterval = 2s;

static_assert(next_rewrite_step({100, 60, 100, true}) == RewriteStep::kWait);
static_assert(next_rewrite_step({100, 60, 100, false}) == RewriteStep::kRewrite);
static_assert(next_rewrite_step({100, 30, 100, true}) == RewriteStep::kRewrite);
static_assert(next_rewrite_step({100, 10, 100, true}) == RewriteStep::kCheckpoint);

class Rewrites : public testing::Test {
 protected:
  explicit Rewrites(std::size_t memory_budget = 0, std::size_t rewrite_bytes = 20'000)
      : cluster_(3, 1, [=](Options& options) {
          options.checkpoint_interval = kInterval;
          options.faults = true;
          options.ingest_bytes = 1;
          options.rewrite_bytes = rewrite_bytes;
          options.log_keep_bytes = 1;
          options.work_slice = std::chrono::microseconds(3);  // one key in each slice
          options.memory_budget = memory_budget;
        }) {}

  void SetUp() override {
    leader_ = cluster_.wait_leader();
    id_ = leader_ % 3 + 1;
    cluster_.run_for(2 * kInterval);
  }
  void write(const std::string& line) { ASSERT_EQ(cluster_.ask(leader_, line), "OK"); }
  void fill(char letter, int from = 0, int to = kKeys, std::size_t size = 100) {
    std::string line = "MSET";
    for (int i = from; i < to; ++i) {
      line += fmt::format(" key{} {}", i, Bytes(size, letter));
    }
    write(line);
  }
  TestNode& node() { return cluster_.node(id_); }
  const kv::Machine& machine() { return *node().node->machine(kData); }
  kv::Machine::Record stored() {
    return kv::Machine::decode(node().store->partition_record(kData).value().value()).value();
  }
  int records(Generation generation) {
    int count = 0;
    for (auto rows = node().store->rows(kData, generation); rows->valid(); rows->next()) {
      ++count;
    }
    return count;
  }
  // Returns once the follower has copied a part of its keys.
  void begin_rewrite(int keys = kKeys) {
    old_ = machine().generation();
    copy_ = Generation((old_.value() / kBlock + 2) * kBlock);
    fill('a', 0, keys);
    ASSERT_TRUE(cluster_.run_until([&] { return records(copy_) >= kKeys / 10; }));
    ASSERT_EQ(machine().generation(), old_);
  }
  void expect_all_stored() {
    ASSERT_TRUE(cluster_.run_until([&] {
      return stored().applied == cluster_.node(leader_).node->machine(kData)->applied();
    }));
    EXPECT_EQ(kv::reload(*node().store, {}).digest(),
              cluster_.node(leader_).node->machine(kData)->digest());
  }
  void expect_abandoned() {
    ASSERT_TRUE(cluster_.run_until([&] { return records(copy_) == 0; }, kInterval / 2));
    EXPECT_NE(stored().generation, copy_);
  }

  TestCluster cluster_;
  std::uint32_t leader_ = 0;
  std::uint32_t id_ = 0;
  Generation old_;
  Generation copy_;
};

TEST_F(Rewrites, OneCheckpointSwitchesToTheCopyWithTheChangesSince) {
  begin_rewrite();
  fill('b', 0, kKeys / 2);
  EXPECT_EQ(cluster_.ask(leader_, "DEL key1 key2 key3 key199"), "4");
  expect_all_stored();
  EXPECT_EQ(stored().generation, copy_);
  EXPECT_EQ(records(old_), 0);
}

TEST_F(Rewrites, FewChangesTakeAnOrdinaryCheckpoint) {
  fill('a');
  expect_all_stored();
  const auto generation = stored().generation;
  fill('b', 0, kKeys / 20);
  expect_all_stored();
  EXPECT_EQ(stored().generation, generation);
}

TEST_F(Rewrites, AStartDropsAnUnfinishedOne) {
  begin_rewrite();
  cluster_.crash(id_);
  cluster_.isolate(id_);
  cluster_.start(id_, false);
  cluster_.run_for(10ms);
  EXPECT_EQ(records(copy_), 0);
  cluster_.heal();
  expect_all_stored();
}

TEST_F(Rewrites, ARequestedCheckpointAbandonsOne) {
  begin_rewrite();
  EXPECT_EQ(cluster_.ask(id_, "SAVE"), "OK");
  expect_abandoned();
  EXPECT_EQ(kv::reload(*node().store, {}).digest(), machine().digest());
}

TEST_F(Rewrites, ABackupLetsOneFinish) {
  begin_rewrite();
  cluster_.send(id_, cluster_.connect(id_), {"KV.BACKUP", "START"});
  EXPECT_TRUE(cluster_.run_until([&] { return stored().generation == copy_; }, 1s));
  expect_all_stored();
}

TEST_F(Rewrites, AQuarantineAbandonsOne) {
  begin_rewrite(kManyKeys);
  node().ingests_held = true;
  ASSERT_EQ(cluster_.ask(id_, "KV.FAULT CORRUPT 1 key7"), "OK");
  ASSERT_TRUE(
      cluster_.run_until([&] { return node().notes.find("it is quarantined") != Bytes::npos; }));
  EXPECT_TRUE(cluster_.run_until([&] { return records(copy_) == 0; }, 10ms));
}

TEST_F(Rewrites, ARepairWaitsForTheCheckpointAfterAnAbandonedOne) {
  const auto has_logged = [this](ByteView text) { return node().notes.find(text) != Bytes::npos; };
  begin_rewrite(kManyKeys);
  node().ingests_held = true;
  ASSERT_EQ(cluster_.ask(id_, "KV.FAULT CORRUPT 1 key7"), "OK");
  ASSERT_TRUE(cluster_.run_until([&] { return has_logged("it is quarantined"); }));
  EXPECT_FALSE(cluster_.run_until([&] { return has_logged("copied the checkpoint"); }));
  node().ingests_held = false;
  ASSERT_TRUE(cluster_.run_until([&] { return has_logged("replica is repaired"); }));
  expect_all_stored();
}

TEST_F(Rewrites, AFlushAbandonsOne) {
  begin_rewrite();
  write("FLUSHDB");
  expect_abandoned();
  EXPECT_EQ(node().notes.find("does not match its digest"), Bytes::npos);
  expect_all_stored();
}

TEST_F(Rewrites, AFullDiskAbandonsOne) {
  begin_rewrite();
  node().node->step(DiskDone(DiskSpace{{true, 1'000'000}}), cluster_.now());
  expect_abandoned();
  expect_all_stored();
}

TEST_F(Rewrites, AStalledDiskGetsOnlyAFewSlices) {
  begin_rewrite();
  node().disk_held = true;
  cluster_.run_for(1s);
  EXPECT_EQ(machine().generation(), old_);
  node().disk_held = false;
  expect_all_stored();
  EXPECT_EQ(stored().generation, copy_);
}

TEST_F(Rewrites, ASnapshotAbandonsOne) {
  begin_rewrite();
  node().disk_held = true;
  cluster_.isolate(id_);
  for (int i = 0; i < 3; ++i) {
    write(fmt::format("SET later {}", i));
    cluster_.run_for(2 * kInterval);
  }
  cluster_.heal();
  node().disk_held = false;
  ASSERT_TRUE(cluster_.run_until(
      [&] { return node().notes.find("partition 1: installed a snapshot") != Bytes::npos; }));
  expect_all_stored();
  EXPECT_EQ(records(old_) + records(copy_), 0);
}

TEST_F(Rewrites, AFlushBeforeARefusedSwitchLeavesNeitherGeneration) {
  write("SET before 1");
  expect_all_stored();
  begin_rewrite();
  node().ingests_held = true;
  ASSERT_TRUE(cluster_.run_until([&] { return !node().ingests.empty(); }));
  write("FLUSHDB");
  ASSERT_TRUE(cluster_.run_until([&] { return machine().size() == 0; }));
  const auto job = std::get<IngestJob>(std::exchange(node().ingests, {}).at(0));
  node().node->step(DiskDone(IngestDone{job.partition, job.checkpoint, false}), cluster_.now());
  node().ingests_held = false;
  expect_all_stored();
  EXPECT_EQ(records(old_) + records(copy_), 0);
}

TEST_F(Rewrites, DamagedMemoryDoesNotReplaceTheStoredRecords) {
  write("SET sound value");
  expect_all_stored();
  fill('a');
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): no command damages memory so briefly
  auto& damaged = const_cast<kv::Machine&>(machine());
  ASSERT_TRUE(cluster_.run_until([&] { return damaged.rewriter() != nullptr; }));
  ASSERT_TRUE(damaged.corrupt("sound", true));
  ASSERT_TRUE(cluster_.run_until([&] { return damaged.rewriter() == nullptr; }));
  EXPECT_LT(machine().generation().value(), kBlock);
}

class CrowdedRewrites : public Rewrites {
 protected:
  CrowdedRewrites() : Rewrites(8'000'000) {}
};

TEST_F(CrowdedRewrites, OneIsAbandonedBeforeValuesTurnCold) {
  begin_rewrite(kManyKeys);
  fill('b', kKeys, kKeys + 30, 300'000);
  expect_abandoned();
  ASSERT_TRUE(cluster_.run_until([&] { return machine().cold() > 0; }));
  expect_all_stored();
  EXPECT_EQ(stored().generation, old_);
}

class SlowRewrites : public Rewrites {
 protected:
  SlowRewrites() : Rewrites(100'000'000) {}
};

TEST_F(SlowRewrites, OneIsAbandonedIfTheLogOutgrowsItsLimit) {
  begin_rewrite(kManyKeys);
  for (int i = 0; i < 3; ++i) {  // the data stays small
    fill('b', 0, 10, 900'000);
  }
  expect_abandoned();
  expect_all_stored();
}

class SkippedCheckpoints : public Rewrites {
 protected:
  SkippedCheckpoints() : Rewrites(0, 1000) {}
};

TEST_F(SkippedCheckpoints, UnderSteadyOverwritesOnlyRewritesAreStored) {
  fill('a');
  expect_all_stored();
  const auto before = stored();
  // Each interval changes a sixth of the keys.
  int key = 0;
  for (; stored().applied == before.applied && key < 3 * kKeys; key += 4) {
    fill('b', key % kKeys, key % kKeys + 4);
    cluster_.run_for(kInterval / 8);
  }
  EXPECT_GT(key, kKeys);
  EXPECT_LT(key, 3 * kKeys);
  EXPECT_GT(stored().generation, before.generation);
}

TEST_F(SkippedCheckpoints, OneFollowsWhenTheWritesEnd) {
  fill('a');
  expect_all_stored();
  const auto began = cluster_.now().mono;
  fill('b', 0, kKeys / 8);
  expect_all_stored();
  EXPECT_LT(cluster_.now().mono - began, 3 * kInterval);
}

}  // namespace
}  // namespace kvorum::node::rewrite_test
