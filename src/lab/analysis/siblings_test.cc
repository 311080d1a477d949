#include "lab/analysis/siblings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lab/analysis/expect.h"
#include "lab/analysis/tally.h"
#include "lab/runner/sim_play.h"

namespace kvorum::lab::siblings_test {
namespace {

// Both sides of a network partition write one key.
RunRecord run_cart(const std::string& expect) {
  const auto scenario = parse_scenario(R"({"level": "eventual", "conflict": "siblings", "clients": [
      {"node": 1, "requests": [{"type": "fault", "do": "cut 1 * for 1s"},
        {"type": "put", "key": "cart", "value": "milk"}, {"type": "sleep", "ms": 3000},
        {"type": "get", "key": "cart", "level": "all"}]},
      {"node": 2, "requests": [{"type": "sleep", "ms": 200},
        {"type": "put", "key": "cart", "value": "eggs"}]}], "expect": )" +
                                           expect + "}",
                                       "cart");
  PlayOptions options;
  options.watch = true;
  auto record = play_simulated(scenario.value(), options).value();
  judge(history_of(record), 10s, record);
  return record;
}

TEST(Siblings, ConvergeAndCanBeExpectedInAnyOrder) {
  const auto record = run_cart(R"({"final": {"cart": "milk | eggs"}, "conflicts": {"cart": true},
                                   "never": [{"client0": "cart=milk"}]})");
  ASSERT_EQ(record.expected.size(), 4U);
  for (const auto& expected : record.expected) {
    EXPECT_TRUE(expected.met) << expected.text << ": " << expected.why;
  }
  EXPECT_TRUE(was_seen(record, {{0, "cart", "milk | eggs"}}));
  Tally tally;
  add_play(record, 10s, tally);
  EXPECT_EQ(tally.lost, 0U);
}

TEST(Siblings, OneThatNobodyWroteIsAViolation) {
  auto record = run_cart("{}");
  for (auto& read : record.history) {
    read.value = read.final ? "eggs | ham" : read.value;
  }
  record.expected.clear();
  judge(history_of(record), 10s, record);
  EXPECT_EQ(result_of(record), PlayResult::kNotMet);
}

TEST(Siblings, ModelsOfSingleValuesAreUndecided) {
  const auto record = run_cart(R"({"model": "monotonic-reads"})");
  EXPECT_EQ(result_of(record), PlayResult::kUndecided);
  EXPECT_THAT(record.expected.at(0).why, testing::HasSubstr("siblings"));
}

// Each client reads the other's value, which its own delete has not seen.
TEST(Siblings, MaySurviveAConcurrentDeleteAtCausal) {
  const std::string text = R"({"level": "causal", "conflict": "siblings",
    "nodes": 2, "delays": [{"ms": 200}], "clients": [
      {"node": 1, "requests": [{"type": "put", "key": "x", "value": 1},
        {"type": "sleep", "ms": 120}, {"type": "delete", "key": "x"},
        {"type": "sleep", "ms": 140}, {"type": "get", "key": "x"}]},
      {"node": 2, "requests": [{"type": "put", "key": "x", "value": 2},
        {"type": "sleep", "ms": 120}, {"type": "delete", "key": "x"},
        {"type": "sleep", "ms": 140}, {"type": "get", "key": "x"}]}]})";
  const auto scenario = parse_scenario(text, "crossed");
  auto record = play_simulated(scenario.value(), PlayOptions()).value();
  ASSERT_TRUE(was_seen(record, {{0, "x", "2"}, {1, "x", "1"}}));
  judge(history_of(record), 10s, record);
  ASSERT_EQ(record.expected.size(), 1U);
  EXPECT_TRUE(record.expected[0].met) << record.expected[0].why;
}

}  // namespace
}  // namespace kvorum::lab::siblings_test
