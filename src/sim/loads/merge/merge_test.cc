#include <gtest/gtest.h>

#include <map>
#include <string>

#include "base/test_size.h"
#include "base/words.h"
#include "sim/loads/merge/merge_history.h"
#include "sim/sim.h"

namespace kvorum::sim::merge_test {
namespace {

using Action = MergeWrite::Action;

const ElementId kCounter{dynamo::ValueType::kString, ""};
const Instant kLate(1s);

Dot dot(std::uint32_t node, std::uint64_t counter) {
  return {{NodeId(node), Incarnation(1)}, counter};
}

// Node 1 increments twice. Node 2 deletes the key after it has seen the first increment.
MergeHistory reset_counter(const ElementId& counter = kCounter) {
  MergeHistory key;
  key.type = counter.first;
  for (const auto& [action, own] :
       {std::pair(Action::kAdd, dot(1, 1)), std::pair(Action::kAdd, dot(1, 2)),
        std::pair(Action::kDelete, dot(2, 1))}) {
    MergeWrite write;
    write.action = action;
    write.element = counter;
    write.ended = Ended::kOk;
    write.dot = own;
    write.seen.add(dot(1, 1));
    write.seen.add(own);
    key.add(write);
  }
  return key;
}

// The invariant that a replica with all three writes breaks if it shows these.
std::string broken_by(MergeHistory key, WriteSet shown, WriteSet shown_before = {}) {
  auto& observation = key.observations.emplace_back();
  observation.at = kLate;
  observation.shown = shown;
  observation.shown_before = shown_before;
  observation.context.add(dot(1, 2));
  observation.context.add(dot(2, 1));
  const auto violation = key.check();
  return violation ? violation->invariant : "";
}

TEST(MergeHistoryTest, AValueNamesItsIncrements) {
  const auto key = reset_counter();
  EXPECT_EQ(key.writes_in({{kCounter, 4}}), WriteSet(0b10));
  EXPECT_EQ(key.writes_in({{kCounter, 5}}), WriteSet(0b11));
  for (const double wrong : {0.0, 2.0, 6.0, 9.0, 16.0, -1.0, 1.5}) {
    EXPECT_EQ(key.writes_in({{kCounter, wrong}}), std::nullopt) << wrong;
  }
}

TEST(MergeHistoryTest, ADeleteRemovesExactlyWhatItHasSeen) {
  EXPECT_EQ(broken_by(reset_counter(), 0b10), "");
  EXPECT_EQ(broken_by(reset_counter(), 0b11), "a write removes what it has seen");
  EXPECT_EQ(broken_by(reset_counter(), 0b00), "no write is skipped");
  EXPECT_EQ(broken_by(reset_counter(), 0b00, 0b11), "a write leaves what it has not seen");
}

TEST(MergeHistoryTest, OutcomesAndLevelsChangeWhatIsAllowed) {
  auto unknown = reset_counter();
  unknown.writes[2].ended = Ended::kUnknown;
  EXPECT_EQ(broken_by(unknown, 0b00), "");
  EXPECT_EQ(broken_by(unknown, 0b11), "");

  auto refused = reset_counter();
  refused.writes[1].ended = Ended::kFailed;
  EXPECT_EQ(broken_by(refused, 0b10), "a refused write has no effect");

  auto at_quorum = reset_counter();
  at_quorum.writes[2].must_see = 0b11;
  EXPECT_EQ(broken_by(at_quorum, 0b10), "a write removes what it has seen");
}

TEST(MergeHistoryTest, AnIncrementThatSurvivesADeleteKeepsItsExpiryTime) {
  const auto broken_with = [](const ElementId& counter, std::optional<WallMs> merged) {
    auto key = reset_counter(counter);
    const auto observe = [&key](const dynamo::Context& context, WriteSet shown,
                                std::optional<WallMs> deadline) {
      auto& observation = key.observations.emplace_back();
      observation.at = kLate;
      observation.shown = shown;
      observation.context = context;
      observation.expiry = {shown.any(), deadline, {}, {}};
      if (key.type == dynamo::ValueType::kString && shown[1]) {
        observation.expiry->ends[1] = dynamo::EndTime::at(deadline);
      }
    };
    auto all = key.writes[1].seen;
    all.merge(key.writes[2].seen);
    observe(key.writes[0].seen, 0b01, WallMs(5));
    observe(key.writes[1].seen, 0b11, WallMs(5));
    observe(key.writes[2].seen, 0b00, std::nullopt);
    observe(all, 0b10, merged);
    return std::string(key.check().value_or(Violation{"", ""}).invariant);
  };
  const ElementId field{dynamo::ValueType::kHash, "f"};
  EXPECT_EQ(broken_with(field, WallMs(5)), "");
  EXPECT_EQ(broken_with(field, std::nullopt), "a write keeps the expiry time that it saw");
  EXPECT_EQ(broken_with(kCounter, WallMs(5)), "");
  EXPECT_EQ(broken_with(kCounter, std::nullopt), "an increment ends with its lifetime");
}

// The sums over the first seeds, which must all pass.
std::map<std::string, std::uint64_t> run_seeds(std::uint64_t seeds, ByteView settings) {
  std::map<std::string, std::uint64_t> counts;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    auto options = draw(seed);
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

TEST(MergeLoadTest, ReachesDeltasCollectionAndMembershipChanges) {
  SKIP_UNLESS_LONG_RUN();
  auto counts = run_seeds(12, "load=merge");
  for (const char* name : {"merge writes acknowledged", "merge quorum reads", "merge session reads",
                           "merge type errors", "merge deltas held", "merge keys folded",
                           "merge replicas forgotten", "members added"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
  EXPECT_EQ(counts["leaderless requests"], 0U);
}

// It takes a write on one replica, after a TTL has ended on another.
TEST(MergeLoadTest, ReachesWritesThatSurviveAnExpiry) {
  SKIP_UNLESS_LONG_RUN();
  EXPECT_GT(run_seeds(1, "corner=merged-sets")["merge records with several deadlines"], 0U);
}

// A node is destroyed and removed by force, and an acknowledged write is lost.
// About one seed in eight gets there.
TEST(MergeLoadTest, NoSessionGoesBackWhenARemovedNodeTakesWritesWithIt) {
  bool is_reached = false;
  for (std::uint64_t seed = 1; seed <= 60 && !is_reached; ++seed) {
    auto options = draw_merge_run(seed);
    for (const auto word :
         split_words("member_ms=300 delay_mean_us=20000 merge_clients=10 merge_round_ms=20 "
                     "merge_operations=3000 faults_end_ms=3000 crash_ms=0 disk_lost_ms=0 "
                     "lose_majority_ms=0 replace_ms=0 backup_ms=0")) {
      ASSERT_TRUE(set(options, word)) << word;
    }
    auto outcome = run(options);
    ASSERT_EQ(outcome.failure, Failure::kNone) << "seed " << seed << ": " << outcome.why;
    is_reached = outcome.counts["merge writes lost"] > 0 && outcome.counts["members removed"] > 0 &&
                 outcome.counts["members destroyed"] > 0;
  }
  EXPECT_TRUE(is_reached);
}

TEST(ExpiryLoadTest, ReachesExpiriesBehindSlowLinksAndBeforeRestarts) {
  EXPECT_GE(run_seeds(2, "corner=distant-expiry")["expiries checked"], 20U);
  EXPECT_EQ(run_seeds(2, "corner=restarted-expiry")["expiries checked"], 6U);
}

TEST(MergeLoadTest, ARestoredBackupIsChecked) {
  EXPECT_GT(run_seeds(2, "load=merge backup_ms=1500 lose_majority_ms=0")["merge keys restored"],
            0U);
}

}  // namespace
}  // namespace kvorum::sim::merge_test
