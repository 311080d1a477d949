#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <iterator>
#include <map>
#include <sstream>
#include <string>

#include "sim/drills/timed_transfer.h"
#include "sim/loads/liveness/expected_failures.h"
#include "sim/sim.h"

namespace kvorum::sim::liveness_test {
namespace {

using ::testing::HasSubstr;

constexpr std::uint64_t kSearchedSeeds = 5;

Options three_nodes() {
  Options options;
  options.nodes = 3;
  options.clients = options.operations = options.faults_end_ms = 0;
  options.liveness = 1;
  options.expect_failures = 0;
  return options;
}

TEST(LivenessTest, TheCoreOfALocalClusterServesEverythingWithoutADeadNode) {
  auto options = three_nodes();
  options.dead_nodes = 2;
  auto outcome = run(options);
  EXPECT_EQ(outcome.failure, Failure::kNone) << outcome.why;
  EXPECT_EQ(outcome.counts["dead node"], 1U) << "the core keeps a majority";
  for (const char* name : {"timed read", "timed write", "timed message", "timed job"}) {
    EXPECT_GT(outcome.counts[name], 0U) << name;
  }
}

TEST(LivenessTest, DistantVotersOfThreeWriteInOneRoundTripWithoutADeadNode) {
  auto options = three_nodes();
  options.distance_ms = 150;
  options.dead_nodes = 1;
  auto outcome = run(options);
  EXPECT_EQ(outcome.failure, Failure::kNone) << outcome.why;
  EXPECT_GT(outcome.counts["timed write in one round trip"], 0U);
}

TEST(LivenessTest, LateRepliesThatNoKnownFaultExplainsFailTheRun) {
  auto options = three_nodes();
  options.expect_failures = 1;
  options.disk_min_us = 30'000;
  const auto outcome = run(options);
  EXPECT_EQ(outcome.kind, "the core makes progress");
  EXPECT_THAT(outcome.why, HasSubstr("limit 25"));
}

// Only the leader serves reads meanwhile, so its pages are shorter than the other replicas'.
TEST(LivenessTest, OneBusyReplicaDoesNotMultiplyTheTrafficOfALeaderlessBackup) {
  for (std::uint64_t seed = 4; seed <= 6; ++seed) {
    auto options = draw(seed);
    for (const char* setting : {"corner=distant-pages", "distance_ms=0", "bandwidth_kb=4096"}) {
      ASSERT_TRUE(set(options, setting));
    }
    auto outcome = run(options);
    EXPECT_EQ(outcome.failure, Failure::kNone) << outcome.why;
    EXPECT_EQ(outcome.counts["timed backup"], 1U);
  }
}

TEST(LivenessTest, ALargeWriteFillsALinkThatLosesPackets) {
  auto options = draw(1);
  ASSERT_TRUE(set(options, "corner=lossy-write"));
  const auto outcome = run(options);
  EXPECT_EQ(outcome.failure, Failure::kNone) << outcome.why;
}

// Many of its pages are no longer than a short message, which would not wait for the link.
TEST(LivenessTest, ALeaderlessBackupDoesNotFillTheBuffersOfASlowLink) {
  auto options = draw(1);
  for (const char* setting : {"corner=distant-pages", "bandwidth_kb=1220"}) {
    ASSERT_TRUE(set(options, setting));
  }
  auto outcome = run(options);
  EXPECT_EQ(outcome.failure, Failure::kNone) << outcome.why;
  EXPECT_EQ(outcome.counts["timed backup"], 1U);
}

TEST(LivenessTest, ATimedSnapshotIsNotReplacedByTheLog) {
  auto options = three_nodes();
  options.transfer = static_cast<std::int64_t>(Transfer::kSnapshot);
  options.log_keep_kb = 256;
  auto outcome = run(options);
  EXPECT_EQ(outcome.failure, Failure::kNone) << outcome.why;
  EXPECT_EQ(outcome.counts["timed snapshot"], 1U);
  EXPECT_GT(outcome.counts["snapshots"], 0U);
}

TEST(LivenessTest, ACatchUpFromTheDiskOverAFastLinkSendsTheLogOnce) {
  auto options = three_nodes();
  options.transfer = static_cast<std::int64_t>(Transfer::kCatchUp);
  options.transfer_kb = 8 << 10;
  options.memory_budget = 16 << 20;
  options.bandwidth_kb = 12'200;
  auto outcome = run(options);
  EXPECT_EQ(outcome.failure, Failure::kNone) << outcome.why;
  EXPECT_EQ(outcome.counts["timed catch-up"], 1U);
  EXPECT_EQ(outcome.counts["snapshots"], 0U);
}

TEST(LivenessTest, TransfersFillTheirLinksAndDisturbNobody) {
  for (const auto& [corner, count] : {std::pair{"corner=slow-catch-up", "timed catch-up"},
                                      {"corner=slow-write", "timed value write"},
                                      {"corner=overloaded-snapshot", "timed snapshot"},
                                      {"corner=distant-leaderless-move", "timed move"}}) {
    auto options = draw(1);
    ASSERT_TRUE(set(options, corner));
    auto outcome = run(options);
    EXPECT_EQ(outcome.failure, Failure::kNone) << corner << ": " << outcome.why;
    EXPECT_EQ(outcome.counts[count], 1U) << corner;
  }
}

TEST(LivenessTest, ASingleNodeHasNoCatchUpToTime) {
  auto options = three_nodes();
  options.nodes = 1;
  options.transfer = static_cast<std::int64_t>(Transfer::kCatchUp);
  auto outcome = run(options);
  EXPECT_EQ(outcome.failure, Failure::kNone) << outcome.why;
  EXPECT_EQ(outcome.counts["timed catch-up"], 0U);
}

TEST(LivenessTest, ReadinessAndStatusAreTrueWhileLinksAreCut) {
  std::map<std::string, std::uint64_t> counts;
  for (std::uint64_t seed = 1; seed <= kSearchedSeeds; ++seed) {
    auto options = draw(seed);
    ASSERT_TRUE(set(options, "corner=reports"));
    const auto outcome = run(options);
    EXPECT_EQ(outcome.failure, Failure::kNone) << seed << ": " << outcome.why;
    counts.insert(outcome.counts.begin(), outcome.counts.end());
  }
  for (const char* name :
       {"ready node served", "unready node", "tolerated failure", "unreached replica"}) {
    EXPECT_TRUE(counts.contains(name)) << name;
  }
}

TEST(LivenessTest, EveryExpectedFailureIsAKnownIssue) {
  std::ifstream file("docs/known-issues.md");
  const std::string text(std::istreambuf_iterator<char>(file), {});
  for (const auto& failure : expected_failures()) {
    EXPECT_NE(text.find("- **" + std::string(failure.known_issue)), std::string::npos)
        << failure.name;
  }
}

TEST(LivenessTest, EveryExpectedFailureStillOccurs) {
  for (const auto& failure : expected_failures()) {
    bool is_shown = false;
    for (std::uint64_t seed = 1; seed <= kSearchedSeeds && !is_shown; ++seed) {
      auto options = draw(seed);
      std::istringstream settings{std::string(failure.witness)};
      for (std::string setting; settings >> setting;) {
        ASSERT_TRUE(set(options, setting)) << setting;
      }
      is_shown = run(options).counts.contains(count_name(failure));
    }
    EXPECT_TRUE(is_shown) << "'" << failure.name << "' no longer occurs. Delete its row in "
                          << "expected_failures.cc, and its entry in docs/known-issues.md";
  }
}

}  // namespace
}  // namespace kvorum::sim::liveness_test
