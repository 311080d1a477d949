// Garbage collection and expiry of mergeable records in whole cores.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "dynamo/merge/test_merging.h"

namespace kvorum::dynamo::upkeep_test {
namespace {

using test::kPartition;
using test::merging;
using test::MergingCluster;

std::string expire_in(MergingCluster& cluster, std::int64_t ms) {
  return fmt::format(" expire {}", (cluster.now(1).wall + ms).value());
}

void trust_clocks(MergingCluster& cluster) {
  for (const unsigned id : {1, 2, 3}) {
    cluster.core(id).set_clock_source(ClockSource::kLeader, cluster.now(id));
  }
}

bool empties(MergingCluster& cluster) {
  return cluster.run_until([&] { return cluster.total(&Stats::rows) == 0; });
}

TEST(MergeUpkeep, ADeletedCounterLeavesNothing) {
  MergingCluster cluster;
  for (const unsigned id : {1, 2, 3}) {
    cluster.run(id, "incr 5");
  }
  cluster.run(2, "del");
  EXPECT_TRUE(cluster.record(1).has_leftovers());
  EXPECT_TRUE(empties(cluster)) << cluster.digests();
  cluster.run(3, "incr 1");
  EXPECT_EQ(cluster.agreed(), "1");
}

TEST(MergeUpkeep, AnOffsetOutlastsAPartition) {
  MergingCluster cluster;
  cluster.run(3, "incr 5");
  test::rest(cluster);
  cluster.isolate(3);
  cluster.run(1, "del");
  cluster.run_for(60s);
  cluster.run(3, "incr 1");
  cluster.heal();
  cluster.run_for(60s);
  EXPECT_EQ(cluster.agreed(), "1");
}

TEST(MergeUpkeep, AnExpiredKeyIsPurged) {
  for (const bool cold : {false, true}) {
    auto setup = merging();
    setup.cold = cold;
    MergingCluster cluster(setup);
    trust_clocks(cluster);
    cluster.add_members(100);
    cluster.run(2, expire_in(cluster, 10'000));
    cluster.run_for(9s);
    EXPECT_EQ(cluster.query(3, "size"), "100");
    for (const unsigned id : {1, 2, 3}) {
      cluster.checkpoint(id);
    }
    EXPECT_TRUE(empties(cluster)) << cluster.digests();
  }
}

TEST(MergeUpkeep, APurgeWaitsOutThePossibleErrorOfTheClock) {
  MergingCluster cluster;
  trust_clocks(cluster);
  for (const unsigned id : {1, 2, 3}) {
    cluster.core(id).set_clock_error(60'000);
  }
  cluster.run(1, "sadd a" + expire_in(cluster, 1'000));
  cluster.run_for(60s);
  EXPECT_EQ(cluster.total(&Stats::rows), 3U);
  EXPECT_TRUE(empties(cluster)) << cluster.digests();
}

TEST(MergeUpkeep, ARenewalInAPartitionSurvives) {
  MergingCluster cluster;
  trust_clocks(cluster);
  cluster.run(1, "sadd a" + expire_in(cluster, 10'000));
  test::rest(cluster);
  cluster.isolate(3);
  cluster.run(3, expire_in(cluster, 1'000'000));
  cluster.run_for(60s);
  EXPECT_EQ(cluster.query(1), "-");
  cluster.heal();
  cluster.run_for(60s);
  EXPECT_TRUE(cluster.agreed().starts_with("{a}@")) << cluster.agreed();
}

TEST(MergeUpkeep, AKeyReturnsToItsLiveSizeAfterManyCrashes) {
  auto setup = merging();
  setup.fsync = true;
  MergingCluster cluster(setup);
  for (unsigned life = 0; life < 100; ++life) {
    const unsigned id = 1 + life % 3;
    std::string additions = "hincr n 1";
    std::string removals;
    for (unsigned i = 0; i < 30; ++i) {
      additions += fmt::format(" hincr f{}.{} 1", life, i);
      removals += fmt::format(" hdel f{}.{}", life, i);
    }
    cluster.run(id, additions, 3);
    cluster.run(1 + (life + life / 3 % 2) % 3, removals, 3);
    cluster.restart(id, true);
    cluster.run_for(3s);
  }
  cluster.run_for(60s);
  EXPECT_EQ(cluster.agreed(), "[n=100]");
  EXPECT_LT(cluster.record(2).bytes(), 60U);
  EXPECT_LE(cluster.record(2).context().seen().size(), 3U);
  const std::size_t memory = cluster.core(2).memory_bytes();
  cluster.run(1, "del");
  ASSERT_TRUE(empties(cluster));
  EXPECT_LT(memory, cluster.core(2).memory_bytes() + 400);
}

TEST(MergeUpkeep, TheTotalsOfARetiredNodeAreFolded) {
  MergingCluster cluster(merging(4));
  cluster.run(1, "incr 1");
  cluster.run(2, "incr 10");
  do {
    ASSERT_TRUE(cluster.advance_move({2, 3, 4}));
  } while (cluster.config().phase != MovePhase::kStable);
  cluster.run_for(60s);
  for (const unsigned id : {2, 3, 4}) {
    cluster.core(id).retire({NodeId(1)});
  }
  cluster.configure();
  cluster.run_for(60s);
  EXPECT_EQ(cluster.agreed(), "11");
  EXPECT_EQ(cluster.record(4).context().of(cluster.replica(1)), 0U);
}

// A replica with a new disk cannot tell that an old message is obsolete. The others reject its
// element and take over its context, and their corrections are lost.
void plant_obsolete_element(MergingCluster& cluster) {
  cluster.run(1, "sadd warm");
  cluster.write(1, cluster.write_of("del sadd deleted"));
  cluster.depart();
  const Message old = test::of_type(cluster.network(), MessageType::kRows, 3).at(0);
  cluster.run(1, "del");
  ASSERT_TRUE(empties(cluster));
  for (int i = 0; i < 50; ++i) {
    cluster.run(2, "sadd live");
  }
  cluster.crash(3);
  cluster.wipe(3);
  cluster.start(3);
  cluster.deliver(old);
  cluster.run(2, "sadd live", 3);
  cluster.loses = [](const Message& message) {
    return message.type == MessageType::kRows && message.to == NodeId(3);
  };
  cluster.run(3, "sadd live", 3);
  cluster.loses = nullptr;
  ASSERT_EQ(cluster.record(3).context(), cluster.record(1).context());
  ASSERT_EQ(cluster.agreed(), "{live} | {live} | {deleted live}");
}

TEST(MergeUpkeep, AntiEntropyRemovesAnObsoleteElement) {
  MergingCluster cluster;
  ASSERT_NO_FATAL_FAILURE(plant_obsolete_element(cluster));
  test::rest(cluster);
  EXPECT_EQ(cluster.agreed(), "{live}");
}

TEST(MergeUpkeep, AQuorumReadDoesNotShowAnObsoleteElement) {
  MergingCluster cluster;
  ASSERT_NO_FATAL_FAILURE(plant_obsolete_element(cluster));
  EXPECT_EQ(cluster.query(3, "all", 3), "{live}");
}

TEST(MergeUpkeep, AWriteDoesNotSpreadAnObsoleteElement) {
  MergingCluster cluster;
  ASSERT_NO_FATAL_FAILURE(plant_obsolete_element(cluster));
  cluster.run(3, "sadd new", 3);
  test::rest(cluster);
  EXPECT_EQ(cluster.agreed(), "{live new}");
}

}  // namespace
}  // namespace kvorum::dynamo::upkeep_test
