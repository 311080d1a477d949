// The counter and the cart under one partition, with each conflict rule.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "check/test_history.h"
#include "lab/analysis/expect.h"
#include "lab/analysis/read_age.h"
#include "lab/analysis/tally.h"
#include "lab/applications/application.h"
#include "lab/runner/sim_play.h"
#include "lab/scenario/variant.h"

namespace kvorum::lab::merging_test {
namespace {

constexpr Duration kBudget = 60s;

RunRecord run_at(const std::string& text, const char* variant) {
  const auto scenario =
      apply_variant(parse_scenario(text, "s").value(), parse_variant(variant).value());
  auto record = play_simulated(scenario.value(), {}).value();
  judge(history_of(record), kBudget, record);
  return record;
}

RunRecord partitioned(const char* application, const char* variant) {
  return run_at(fmt::format(R"({{"workload": {{"application": "{}", "clients": 3, "operations": 15,
                                               "think_ms": 50}},
                                 "faults": [{{"at_ms": 100, "do": "cut 3 * for 500ms"}}]}})",
                            application),
                variant);
}

InvariantState state_of(const RunRecord& record) { return check_invariant(record).value().state(); }

TEST(MergingApplications, MergeServesBothSidesAndLosesNothing) {
  for (const auto& [application, model] : {std::pair("counter", "counter"), {"cart", "set"}}) {
    SCOPED_TRACE(application);
    const auto record = partitioned(application, "eventual+conflict=merge");
    EXPECT_EQ(state_of(record), InvariantState::kKept);
    EXPECT_EQ(to_string(record.verdict.model), model);
    EXPECT_EQ(record.verdict.answer, check::Answer::kOk) << record.verdict.sentence;
    Tally tally;
    add_play(record, kBudget, tally);
    EXPECT_EQ(tally.writes, 45U);
    EXPECT_EQ(tally.lost, 0U);
    EXPECT_GT(tally.stale, 0U);
  }
}

TEST(MergingApplications, ReadingAndWritingBackLosesUpdates) {
  EXPECT_EQ(state_of(partitioned("counter", "eventual")), InvariantState::kBroken);
  EXPECT_EQ(state_of(partitioned("counter", "eventual+conflict=siblings")),
            InvariantState::kBroken);
  EXPECT_EQ(state_of(partitioned("cart", "eventual")), InvariantState::kBroken);
}

TEST(MergingApplications, MergingDoesNotPreventOverdrafts) {
  EXPECT_EQ(state_of(partitioned("bank", "eventual+conflict=merge")), InvariantState::kBroken);
}

TEST(MergingApplications, EachSideOfAPartitionFillsALimitAndTakesALock) {
  EXPECT_EQ(state_of(partitioned("limiter", "eventual+conflict=merge")), InvariantState::kBroken);
  EXPECT_EQ(state_of(partitioned("lock", "eventual+conflict=merge")), InvariantState::kRefused);
  EXPECT_EQ(state_of(partitioned("lock", "eventual+conflict=merge+conditions=local")),
            InvariantState::kBroken);
}

TEST(MergingApplications, AnOrderedKeyspaceLosesNothing) {
  for (const auto* application : {"counter", "cart", "limiter"}) {
    EXPECT_EQ(state_of(partitioned(application, "linearizable")), InvariantState::kKept);
  }
}

TEST(MergingScenarios, ACausalKeyspaceThatMergesServesIncrements) {
  const auto* text = R"({"clients": [{"requests": [{"type": "incr", "key": "n", "by": 2}]},
                                     {"requests": [{"type": "incr", "key": "n", "by": 3}]}]})";
  const auto record = run_at(text, "causal+conflict=merge");
  EXPECT_EQ(final_value(record, "n"), "5");
  EXPECT_EQ(record.verdict.answer, check::Answer::kOk);
}

// "newer for outdated_ns" of the last operation.
std::string age_of(std::string_view text) {
  auto history = check::small_history(text);
  for (auto& op : history.operations) {
    op.quorum.conflict = Conflict::kMerge;
  }
  const auto age = read_ages(history).back().value();
  return fmt::format("{} for {}", age.newer, age.outdated_ns);
}

TEST(MergedReads, AreStaleIfTheyLackAnAcknowledgedAddition) {
  EXPECT_EQ(age_of("0 incr x +1=1 0-1; 1 incr x +1=1 2-3; 2 get x 2 9-9"), "0 for 0");
  EXPECT_EQ(age_of("0 incr x +1=1 0-1; 1 incr x +1=1 2-3; 2 get x 1 9-9"), "1 for 6");
  EXPECT_EQ(age_of("0 append x b, 0-1; 0 append x a, 2-3; 2 get x a,b, 9-9"), "0 for 0");
  EXPECT_EQ(age_of("0 append x b, 0-1; 0 append x a, 2-3; 2 get x a, 9-9"), "1 for 8");
}

}  // namespace
}  // namespace kvorum::lab::merging_test
