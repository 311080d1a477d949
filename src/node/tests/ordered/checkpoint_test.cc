// Large checkpoints, which reach the disk beside the log.
#include <gtest/gtest.h>

#include "kv/machine/test_log.h"
#include "node/base/resources/memory_plan.h"
#include "node/tests/test_cluster.h"

namespace kvorum::node::checkpoint_test {
namespace {

constexpr PartitionId kData{1};

class Checkpoints : public testing::Test {
 protected:
  static void tune(Options& options) {
    options.checkpoint_interval = 200ms;
    options.ingest_bytes = 1;
    options.rewrite_bytes = SIZE_MAX;
    options.log_keep_bytes = 1;
  }
  void SetUp() override {
    leader_ = cluster_.wait_leader();
    follower_ = leader_ % 3 + 1;
    cluster_.run_for(2s);
  }
  void write(const std::string& line) { ASSERT_EQ(cluster_.ask(leader_, line), "OK"); }
  // Returns once the node has a checkpoint that waits for its ingestion.
  void hold_checkpoint(std::uint32_t id) {
    auto& node = cluster_.node(id);
    node.ingests_held = true;
    write("SET held 1");
    ASSERT_TRUE(cluster_.run_until([&] { return !node.ingests.empty(); }));
  }
  Index stored_index(std::uint32_t id) {
    const auto bytes = cluster_.node(id).store->partition_record(kData).value();
    return kv::Machine::decode(bytes.value()).value().applied;
  }
  const kv::Machine& machine(std::uint32_t id) { return *cluster_.node(id).node->machine(kData); }

  TestCluster cluster_{3, 1, tune};
  std::uint32_t leader_ = 0;
  std::uint32_t follower_ = 0;
};

TEST_F(Checkpoints, RequestsGoOnAndTheLogStaysUntilOneIsDurable) {
  hold_checkpoint(leader_);
  const auto stored = stored_index(leader_);
  write("SET held 2");
  EXPECT_EQ(cluster_.ask(leader_, "GET held"), "\"2\"");
  cluster_.run_for(1s);
  EXPECT_EQ(stored_index(leader_), stored);
  EXPECT_LE(cluster_.node(leader_).store->log(kData)->base, stored);
  cluster_.node(leader_).ingests_held = false;
  EXPECT_TRUE(
      cluster_.run_until([&] { return stored_index(leader_) == machine(leader_).applied(); }));
  EXPECT_TRUE(
      cluster_.run_until([&] { return cluster_.node(leader_).store->log(kData)->base > stored; }));
}

TEST_F(Checkpoints, OneThatIsLateDoesNotOverwriteASnapshot) {
  hold_checkpoint(follower_);
  cluster_.isolate(follower_);
  for (int i = 0; i < 5; ++i) {
    write(fmt::format("SET held later{}", i));
    cluster_.run_for(1s);
  }
  cluster_.heal();
  auto& node = cluster_.node(follower_);
  ASSERT_TRUE(cluster_.run_until(
      [&] { return node.notes.find("partition 1: installed a snapshot") != std::string::npos; }));
  const auto installed = stored_index(follower_);
  std::vector<DiskDone> done;
  node.fetcher->run({node.ingests.front()}, done);
  EXPECT_FALSE(std::get<IngestDone>(done.at(0)).ingested);
  node.disk->run({IngestJob{kData, std::get<IngestJob>(node.ingests.front()).checkpoint, true}},
                 done);
  EXPECT_FALSE(std::get<IngestDone>(done.at(1)).ingested);
  EXPECT_EQ(stored_index(follower_), installed);
}

TEST_F(Checkpoints, ASnapshotFreesWhatWasFlushedSinceTheLastOne) {
  write("SET flushed 1");
  cluster_.run_for(1s);
  const auto generation = machine(follower_).generation();
  auto& node = cluster_.node(follower_);
  ASSERT_TRUE(node.store->rows(kData, generation)->valid());
  hold_checkpoint(follower_);  // no later one begins
  write("FLUSHDB");
  ASSERT_TRUE(cluster_.run_until([&] { return machine(follower_).generation() != generation; }));
  cluster_.isolate(follower_);
  for (int i = 0; i < 5; ++i) {
    write(fmt::format("SET later {}", i));
    cluster_.run_for(1s);
  }
  ASSERT_TRUE(node.store->rows(kData, generation)->valid());
  cluster_.heal();
  ASSERT_TRUE(cluster_.run_until(
      [&] { return node.notes.find("partition 1: installed a snapshot") != std::string::npos; }));
  EXPECT_FALSE(node.store->rows(kData, generation)->valid());
}

TEST_F(Checkpoints, OneThatFindsNoSpaceIsReplacedByANewerOneThatFits) {
  auto& node = cluster_.node(leader_);
  for (const auto* frees : {"DEL large", "FLUSHDB"}) {
    SCOPED_TRACE(frees);
    cluster_.run_for(1s);
    node.ingests_held = true;
    write(fmt::format("MSET small {} large {}", frees[0], Bytes(100'000, 'v')));
    ASSERT_TRUE(cluster_.run_until([&] { return !node.ingests.empty(); }));
    const auto stored = stored_index(leader_);
    const auto job = std::get<IngestJob>(std::exchange(node.ingests, {}).at(0));
    node.node->step(DiskDone(IngestDone{job.partition, job.checkpoint, false}), cluster_.now());
    const auto run_on_full_disk = [&] {
      const auto end = cluster_.now().mono + 2s;
      cluster_.run_until([&] {
        node.node->step(DiskDone(DiskSpace{{true, 10'000}}), cluster_.now());
        return cluster_.now().mono >= end;
      });
    };
    run_on_full_disk();
    EXPECT_EQ(stored_index(leader_), stored);
    cluster_.ask(leader_, frees);
    run_on_full_disk();
    EXPECT_EQ(kv::reload(*node.store, {}).digest(), machine(leader_).digest());
    EXPECT_GT(stored_index(leader_), stored);
    node.node->step(DiskDone(DiskSpace{}), cluster_.now());
    node.ingests_held = false;
  }
}

TEST_F(Checkpoints, WhileSpaceIsLowOneCanBeRefusedAndIsRetried) {
  auto& node = cluster_.node(follower_);
  node.node->step(DiskDone(DiskSpace{{true, 1'000'000}}), cluster_.now());
  const auto stored = stored_index(follower_);
  node.disk_held = true;
  write("MSET a 1 b 2");
  bool refused = false;
  ASSERT_TRUE(cluster_.run_until([&] {
    std::vector<DiskDone> done;
    for (auto& job : std::exchange(node.jobs, {})) {
      if (const auto* const own = std::get_if<IngestJob>(&job)) {
        refused = own->through_log;
        done.emplace_back(IngestDone{own->partition, own->checkpoint, false});
      } else {
        node.disk->run({std::move(job)}, done);
      }
    }
    for (auto& each : done) {
      node.node->step(std::move(each), cluster_.now());
    }
    return refused;
  }));
  EXPECT_EQ(stored_index(follower_), stored);
  EXPECT_LE(node.store->log(kData)->base, stored);
  node.disk_held = false;
  EXPECT_EQ(cluster_.ask(follower_, "DEL a"), "1");
  cluster_.run_for(2s);
  EXPECT_EQ(kv::reload(*node.store, {}).digest(), machine(leader_).digest());
}

TEST_F(Checkpoints, WritesSlowDownGraduallyWhileTheyFallBehind) {
  hold_checkpoint(leader_);
  const Bytes value(plan_memory(0).checkpoint_bytes / 32, 'v');
  std::vector<Duration> times;  // of writing as much as one checkpoint takes
  for (int round = 0; round < 4; ++round) {
    const auto began = cluster_.now().mono;
    for (int i = 0; i < 32; ++i) {
      write(fmt::format("SET {}/{} {}", round, i, value));
    }
    times.push_back(cluster_.now().mono - began);
  }
  EXPECT_LT(times[1], times[0] + 100ms);
  EXPECT_GT(times[2], times[1] + 100ms);
  EXPECT_GT(times[3], times[2] + 100ms);
}

TEST(CheckpointTimers, MoveApartAfterAllReplicasHaveReachedTheSizeLimit) {
  TestCluster cluster(3, 1, [](Options& options) {
    options.checkpoint_interval = 60s;
    options.rewrite_bytes = SIZE_MAX;
  });
  const auto leader = cluster.wait_leader();
  const Bytes value(plan_memory(0).checkpoint_bytes / 32, 'v');
  for (int i = 0; i < 70; ++i) {
    ASSERT_EQ(cluster.ask(leader, fmt::format("SET k{} {}", i, value)), "OK");
  }
  cluster.run_for(2s);
  ASSERT_EQ(cluster.ask(leader, "SET last 1"), "OK");
  const auto last = cluster.node(leader).node->machine(kData)->applied();
  const auto stored = [&] {
    int count = 0;
    for (const std::uint32_t id : {1U, 2U, 3U}) {
      const auto record = cluster.node(id).store->partition_record(kData).value();
      count += kv::Machine::decode(record.value())->applied >= last ? 1 : 0;
    }
    return count;
  };
  ASSERT_TRUE(cluster.run_until([&] { return stored() > 0; }, 60s));
  cluster.run_for(1s);
  EXPECT_EQ(stored(), 1);
}

}  // namespace
}  // namespace kvorum::node::checkpoint_test
