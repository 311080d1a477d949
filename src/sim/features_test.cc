#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>

#include "base/test_size.h"
#include "base/words.h"
#include "sim/invariants/loss.h"
#include "sim/invariants/regular.h"
#include "sim/sim.h"

namespace kvorum::sim::features_test {
namespace {

using Counts = std::map<std::string, std::uint64_t>;

// The sums over the first seeds, which must all pass. It stops early once `until` is counted.
Counts run_seeds(std::uint64_t seeds, ByteView settings, const std::string& until = "") {
  Counts counts;
  for (std::uint64_t seed = 1; seed <= seeds && (until.empty() || counts[until] == 0); ++seed) {
    Options options;
    options.seed = seed;
    options.nodes = 3;
    options.clients = 2;
    options.think_us = 50'000;
    options.faults_end_ms = 4'000;
    options.fault_for_ms = 300;
    for (const auto word : split_words(settings)) {
      EXPECT_TRUE(set(options, word)) << word;
    }
    const auto outcome = run(options);
    EXPECT_EQ(outcome.failure, Failure::kNone) << "seed " << seed << ": " << outcome.why;
    for (const auto& [name, count] : outcome.counts) {
      counts[name] += count;
    }
  }
  return counts;
}

TEST(FeaturesTest, BackupsAreTakenUnderFaultsAndRestored) {
  auto counts = run_seeds(2, "backup_ms=300 crash_ms=1000 memory_budget=1 checkpoint_ms=50");
  EXPECT_GT(counts["backups"], 4U);
  EXPECT_GT(counts["backups failed"], 0U);
  EXPECT_EQ(counts["restores"], 2U);
}

TEST(FeaturesTest, APlacedKeyspaceHasAllFeatures) {
  auto counts = run_seeds(
      1, "corner=zones subscribers=3 consumers=2 catalog_clients=1 eviction=2 backup_ms=500");
  for (const char* name : {"replicas deleted", "zone failure", "messages delivered",
                           "jobs delivered", "catalog calls", "restores"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
}

TEST(FeaturesTest, ConsumersPipelinePopsOfTwoQueues) {
  auto counts = run_seeds(test_size(4, 48), "corner=queues consumers=3 pipelined_pops=70");
  EXPECT_GT(counts["jobs delivered"], 0U);
}

TEST(FeaturesTest, SomeDefaultSeedsPipelinePops) {
  int seeds = 0;
  for (std::uint64_t seed = 101; seed <= 500; ++seed) {
    const auto options = without_conflicts(draw(seed));
    seeds += options.consumers > 0 && options.pipelined_pops > 0 ? 1 : 0;
  }
  EXPECT_GE(seeds, 5);
}

TEST(FeaturesTest, HealingFollowsItsRules) {
  auto counts = run_seeds(test_size(3, 48), "corner=healing-rules");
  for (const char* name : {"replicas replaced", "marks cleared", "writes during healing"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
}

TEST(FeaturesTest, HealingSurvivesAReturnAtEveryStep) {
  EXPECT_GT(run_seeds(test_size(1, 84), "corner=healing-returns")["replicas replaced"], 0U);
}

TEST(FeaturesTest, HealingSurvivesOtherFaults) {
  EXPECT_GT(run_seeds(test_size(1, 42), "corner=healing-moves")["replicas replaced"], 0U);
  run_seeds(test_size(1, 28), "corner=healing-random");
}

TEST(FeaturesTest, NodesWithoutAReplicaServeAllClients) {
  auto counts =
      run_seeds(1, "corner=forwarded-queues pipeline_clients=1 catalog_clients=1 backup_ms=500");
  for (const char* name : {"pipelines forwarded", "messages delivered", "jobs delivered",
                           "catalog calls", "restores", "cache hits without a replica"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
}

TEST(FeaturesTest, WrongClocksExpireNoKeyEarly) {
  EXPECT_EQ(run_seeds(1, "corner=wrong-clocks")["wrong clocks checked"], 4U);
}

TEST(FeaturesTest, ASubscriberGetsTheResultThatItsReadMissed) {
  EXPECT_GT(run_seeds(1, "corner=awaited-results")["results awaited"], 0U);
}

TEST(FeaturesTest, MovingReplicasDisconnectNoSubscriber) {
  EXPECT_GT(run_seeds(1, "corner=moving-messages")["replicas deleted"], 0U);
}

TEST(FeaturesTest, PagesOfKeysAreCompleteWhileIndexesComeAndGo) {
  auto counts = run_seeds(1, "corner=ranges");
  for (const char* name :
       {"pages with a cursor", "pages compared with KEYS", "listed keys expired"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
  EXPECT_GT(
      run_seeds(1, "corner=ranges range_leaderless=1 range_partitions=4")["pages with a cursor"],
      0U);
}

TEST(FeaturesTest, AFollowerReadsTheCommittedLogUnderFaults) {
  auto counts = run_seeds(test_size(2, 40), "corner=history");
  for (const char* name : {"log entries read", "log digests compared", "log times checked",
                           "log reads failed", "follower pauses"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
}

TEST(FeaturesTest, AFollowerContinuesAcrossMovesUpgradesAndRecoveries) {
  const std::string forwarded = "log reads without a replica";
  EXPECT_GT(run_seeds(5, "history_ms=100 nodes=5 forwarding=1", forwarded)[forwarded], 0U);
  auto upgraded = run_seeds(1, "history_ms=100 upgrade_ms=1000");
  EXPECT_GT(upgraded["log reads failed"], 0U);
  EXPECT_GT(upgraded["log entries read"], 0U);
  const std::string loss = "recoveries with loss";
  EXPECT_GT(run_seeds(20, "history_ms=100 lose_majority_ms=1500", loss)[loss], 0U);
}

TEST(FeaturesTest, DividedWritesAreInterruptedByFaults) {
  auto counts = run_seeds(2, "corner=partition-scope");
  EXPECT_GT(counts["divided commands"], 0U);
  EXPECT_GT(counts["calls by SHA-1"], 0U);
  EXPECT_GT(counts["partial writes"], 0U);
}

TEST(FeaturesTest, ARecoveryEmptiesPartitionsWithoutASurvivor) {
  EXPECT_GT(run_seeds(4, "corner=placed-recovery")["partitions emptied"], 0U);
}

TEST(FeaturesTest, ARecoveryRepairsQuarantinedReplicas) {
  EXPECT_GT(run_seeds(16, "corner=damaged-recovery")["recoveries with a repair"], 0U);
}

TEST(FeaturesTest, RewritesAndSnapshotsAreInterruptedAtEachStage) {
  SKIP_UNLESS_LONG_RUN();
  for (const auto& [corner, count] : {std::pair("rewrites", "rewrites crashed before the switch"),
                                      {"rewrites", "rewrites crashed at the switch"},
                                      {"abandoned-rewrites", "rewrites abandoned"},
                                      {"rewritten-collections", "rewrites"},
                                      {"rewritten-long-values", "rewrites"},
                                      {"crowded-rewrites", "rewrites abandoned"},
                                      {"crowded-snapshots", "copies crashed before the switch"},
                                      {"crowded-snapshots", "copies crashed at the switch"}}) {
    EXPECT_GT(run_seeds(100, std::string("corner=") + corner, count)[count], 0U)
        << corner << ": " << count;
  }
}

TEST(FeaturesTest, SeriesAreAppliedOrDiscardedUnderFaults) {
  auto counts =
      run_seeds(8,
                "part_bytes=32 exec_percent=40 script_percent=50 clients=8 think_us=10000 "
                "value_bytes=1000 operations=600 disk_mean_us=2000 crash_ms=300 cut_ms=500 "
                "backup_ms=500 checkpoint_ms=50 log_keep_kb=1 memory_budget=1");
  EXPECT_GT(counts["series"], 100U);
  EXPECT_GT(counts["series discarded"], 0U);
  EXPECT_GT(counts["snapshots"], 0U);
}

TEST(FeaturesTest, WritesWithUnforeseenRepliesReachTheRunQueue) {
  auto counts = run_seeds(
      20,
      "partitions=4 memory_budget=100000000 work_memory_divisor=512 slice_us=1 disk_min_us=5000",
      "large writes held back");
  EXPECT_GT(counts["large writes held back"], 0U);
}

TEST(FeaturesTest, KeysAreEvictedOnlyWithAPolicy) {
  EXPECT_GT(run_seeds(1, "eviction=2")["evictions seen"], 0U);
  EXPECT_GT(run_seeds(1, "eviction=6")["evictions seen"], 0U);
  auto counts = run_seeds(1, "eviction=1");
  EXPECT_EQ(counts["evictions seen"], 0U);
  EXPECT_GT(counts["refused at maxmemory"], 0U);
  EXPECT_GT(counts["retries of executed writes"], 0U);
}

// With --preview the version rises even if this program has no newer stable one.
TEST(FeaturesTest, AnUpgradeStartsFromTheLastReleaseAndIsRolledBackOnce) {
  auto counts = run_seeds(1, "upgrade_ms=2000 preview=1");
  EXPECT_EQ(counts["upgrades from the last release"], 1U);
  EXPECT_EQ(counts["rollbacks"], 1U);
}

TEST(FeaturesTest, TenantsReachTheirLimitsAcrossAnUpgrade) {
  auto counts = run_seeds(10, "tenants=1 key_limit_kb=64 upgrade_ms=1500 faults_end_ms=6000",
                          "tenant evictions seen");
  for (const auto* name : {"limits altered", "tenant evictions seen", "refused at the key limit",
                           "key evictions checked", "full queues checked"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
}

// A recovery leaves two replicas, and one of them is then corrupted.
TEST(FeaturesTest, TheOperatorChoosesBetweenTwoReplicasThatDiffer) {
  const std::string choice = "choices between two replicas";
  auto counts = run_seeds(20,
                          "placed=2 nodes=5 member_ms=60000 partitions=1 corrupt_ms=3000 "
                          "lose_majority_ms=2000 faults_end_ms=8000",
                          choice);
  EXPECT_EQ(counts[choice], 1U);
}

TEST(FeaturesTest, ClusterClientsScanFlushAndSubscribeWithOutdatedMaps) {
  auto counts = run_seeds(2, "clients=0 scan_clients=3 partitions=2 pause_ms=1000");
  for (const auto* name : {"flushed keys checked", "scans at replicas", "outdated scans served",
                           "shard subscriptions ended", "epochs raised", "failed members listed"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
}

TEST(FeaturesTest, TheCatalogChangesWhileItIsUsed) {
  auto counts = run_seeds(1, "catalog_clients=3 clog_ms=300");
  EXPECT_GT(counts["catalog changes"], 10U);
  EXPECT_GT(counts["catalog calls"], 10U);
}

TEST(FeaturesTest, PoliciesChangeUnderFaultsAndRequestsAreChecked) {
  auto counts = run_seeds(4, "policy_ms=50 sync_ms=100 cut_ms=1000 crash_ms=4000 backup_ms=1500");
  for (const char* name :
       {"policy changes", "levels from request", "levels from connection", "levels from prefix",
        "levels from user", "levels from keyspace", "levels from cluster", "policy reads checked",
        "policy quorum reads", "restored policies checked"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
}

// After a crash, a write need not be found unless it was synced. So these runs have none.
TEST(FeaturesTest, WritesFromBeforeAHigherWAreChecked) {
  SKIP_UNLESS_LONG_RUN();
  auto counts = run_seeds(3, "policy_ms=50 clog_ms=500 fault_for_ms=200 faults_end_ms=30000");
  EXPECT_GT(counts["policy reads of older writes"], 0U);
}

TEST(FeaturesTest, PoliciesChangeDuringRecoveriesAndMembershipChanges) {
  EXPECT_GT(run_seeds(2, "policy_ms=50 lose_majority_ms=1500")["policy changes"], 10U);
  EXPECT_GT(run_seeds(2, "policy_ms=50 nodes=5 spares=2 member_ms=500")["policy changes"], 10U);
}

TEST(FeaturesTest, AClusterSurvivesTheReplacementOfAllDisks) {
  EXPECT_GE(
      run_seeds(
          1, "replace_ms=300 vote_again_ms=200 sync_ms=100 faults_end_ms=8000")["disks replaced"],
      3U);
}

TEST(FeaturesTest, RecoveriesWithAndWithoutLossGiveAWorkingCluster) {
  auto counts = run_seeds(10, "lose_majority_ms=1500 faults_end_ms=2000");
  EXPECT_GT(counts["recoveries with loss"], 0U);
  EXPECT_GT(counts["recoveries without loss"], 0U);
  EXPECT_GT(counts["recoveries interrupted"], 0U);
}

TEST(FeaturesTest, ShortScansAreDetected) {
  auto ordered = run_seeds(2, "corner=short-scans");
  EXPECT_GT(ordered["short scans at a start"], 0U);
  EXPECT_GT(ordered["short scans of a running node"], 0U);
  EXPECT_GT(ordered["shortened snapshot chunks"], 0U);
  EXPECT_GT(run_seeds(1, "corner=short-leaderless-scans")["short scans at a start"], 0U);
  EXPECT_GT(run_seeds(1, "corner=short-backups")["short scans of a running node"], 0U);
}

TEST(FeaturesTest, OrdinarySeedsCombineEachPairOfThem) {
  const std::vector fields{
      &Options::backup_ms,  &Options::eviction,         &Options::catalog_clients,
      &Options::replace_ms, &Options::lose_majority_ms, &Options::member_ms,
      &Options::crash_ms,   &Options::memory_budget,    &Options::policy_ms};
  std::set<std::pair<std::size_t, std::size_t>> pairs;
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    const auto options = without_conflicts(draw(seed));
    for (std::size_t a = 0; a < fields.size(); ++a) {
      for (std::size_t b = 0; b < fields.size(); ++b) {
        if (options.*fields[a] > 0 && options.*fields[b] > 0) {
          pairs.emplace(a, b);
        }
      }
    }
  }
  EXPECT_EQ(pairs.size(), fields.size() * fields.size());
}

HistoryRecord record(HistoryOp op, const char* value, std::int64_t start,
                     Ended ended = Ended::kOk) {
  HistoryRecord made;
  made.op = op;
  made.ended = ended;
  made.value = value == nullptr ? std::nullopt : std::optional<std::string>(value);
  made.start_ns = start;
  made.end_ns = start + 5;
  return made;
}

TEST(RegularTest, AReadReturnsTheLastWriteOrAConcurrentOne) {
  const auto allows = [](const char* value, std::int64_t start) {
    return irregular_reads({record(HistoryOp::kPut, "first", 10),
                            record(HistoryOp::kPut, "unknown", 20, Ended::kUnknown),
                            record(HistoryOp::kPut, "refused", 30, Ended::kFailed),
                            record(HistoryOp::kPut, "last", 40),
                            record(HistoryOp::kGet, value, start)})
        .empty();
  };
  EXPECT_TRUE(allows(nullptr, 12));
  EXPECT_FALSE(allows(nullptr, 16));
  EXPECT_TRUE(allows("first", 42));
  EXPECT_FALSE(allows("first", 46));
  EXPECT_TRUE(allows("unknown", 50));
  EXPECT_FALSE(allows("refused", 32));
  EXPECT_FALSE(allows("last", 30));
}

TEST(LossTest, OnlyLateRepliesOfLostNodesAreInDoubt) {
  std::vector history{record(HistoryOp::kPut, "early", 10), record(HistoryOp::kPut, "late", 20),
                      record(HistoryOp::kGet, "late", 30), record(HistoryOp::kPut, "survivor", 40)};
  history[0].node = history[1].node = history[2].node = 2;
  history[3].node = 1;
  const Loss loss{{{NodeId(2), Instant::max()}}, Instant(Duration(50)), Instant(Duration(22))};
  const auto ended = [](Ended how) { return testing::Field(&HistoryRecord::ended, how); };
  EXPECT_THAT(loss.weaken(history),
              testing::ElementsAre(ended(Ended::kOk), ended(Ended::kUnknown), ended(Ended::kOk)));
}

TEST(LossTest, ASurvivorsRepliesAreInDoubtOnlyUntilItsDiskWasReplaced) {
  std::vector history{record(HistoryOp::kPut, "old disk", 20),
                      record(HistoryOp::kPut, "new disk", 40)};
  history[0].node = history[1].node = 1;
  const Loss loss{
      {{NodeId(1), Instant(Duration(30))}}, Instant(Duration(50)), Instant(Duration(22))};
  const auto ended = [](Ended how) { return testing::Field(&HistoryRecord::ended, how); };
  EXPECT_THAT(loss.weaken(history),
              testing::ElementsAre(ended(Ended::kUnknown), ended(Ended::kOk)));
}

}  // namespace
}  // namespace kvorum::sim::features_test
