// The test cluster also calls Core::check_schedule() before every drain of every test.
#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <string>

#include "dynamo/test_cluster.h"

namespace kvorum::dynamo::schedule_test {
namespace {

using test::Cluster;
using test::ClusterSetup;

constexpr unsigned kMany = 40;

// Waits until the first rounds and scans are over. No later ones begin during the test.
void become_idle(Cluster& cluster) {
  cluster.run_for(3700s);
  cluster.put_now(1, "first", "v");
  cluster.run_for(5s);
}

std::uint64_t visits_for_requests(unsigned partitions, bool fsync) {
  ClusterSetup setup{.partitions = partitions, .fsync = fsync, .cold = true};
  setup.options.sync_idle_interval = 3000s;
  Cluster cluster(setup);
  become_idle(cluster);
  const auto before = cluster.core(1).stats();
  const std::string value(500, 'v');
  for (int i = 0; i < 10; ++i) {
    const auto key = std::to_string(i);
    EXPECT_EQ(cluster.put_now(1, key, value, 2), value);
    cluster.run_for(200ms);
    EXPECT_EQ(cluster.get_now(1, key, 1), value);
    EXPECT_EQ(cluster.get_now(1, key, 2), value);
  }
  const auto after = cluster.core(1).stats();
  EXPECT_GE(after.fetches, before.fetches + 10);
  EXPECT_EQ(after.sync_rounds, before.sync_rounds);
  return after.visits - before.visits;
}

TEST(Schedule, RequestsDoNotVisitIdlePartitions) {
  for (const bool fsync : {false, true}) {
    const auto alone = visits_for_requests(1, fsync);
    EXPECT_GT(alone, 0U);
    EXPECT_EQ(visits_for_requests(kMany, fsync), alone);
  }
}

TEST(Schedule, AnAntiEntropyRoundDoesNotVisitOtherPartitions) {
  Cluster cluster({.partitions = kMany});
  cluster.run_for(30s);
  const auto before = cluster.core(1).stats();
  cluster.run_for(60s);
  const auto after = cluster.core(1).stats();
  const auto rounds = after.sync_rounds - before.sync_rounds;
  EXPECT_GE(rounds, kMany);
  EXPECT_LE(after.visits - before.visits, 10 * rounds);
}

TEST(Schedule, EveryPartitionWithWorkIsServedAlsoAfterAFlush) {
  Cluster cluster({.partitions = kMany, .cold = true});
  for (int flushes = 0; flushes < 2; ++flushes) {
    cluster.run_for(15s);
    const std::string key = std::to_string(flushes);
    std::set<PartitionId> written;
    for (unsigned id = kMany; id > 3; id -= 3) {
      WriteRequest request;
      request.partition = *written.emplace(id).first;
      request.key = key;
      request.value = std::string(500, 'v');
      cluster.write(1, request);
    }
    cluster.run_for(300ms);
    for (unsigned node = 1; node <= 3; ++node) {
      for (const PartitionId id : written) {
        EXPECT_TRUE(cluster.core(node).table(id)->is_cold(key)) << "sent, stored and evicted";
      }
      EXPECT_EQ(cluster.core(node).stats().rows, written.size());
    }
    cluster.config().generation = cluster.config().generation.next();
    cluster.configure();
  }
}

TEST(Schedule, ARemovedPartitionLeavesEveryList) {
  Cluster cluster({.partitions = 2});
  cluster.run_for(5s);
  cluster.node(1).disk_paused = true;
  cluster.del(1, "k");
  cluster.core(1).remove(test::kPartition);
  EXPECT_EQ(cluster.core(1).partitions(), 1U);
  cluster.run_for(30s);
  EXPECT_EQ(cluster.at(2, "k"), "nothing");
  for (const auto& batch : cluster.node(1).queue) {
    EXPECT_TRUE(batch.rows.empty());
  }
}

}  // namespace
}  // namespace kvorum::dynamo::schedule_test
