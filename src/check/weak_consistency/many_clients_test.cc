#include <fmt/format.h>
#include <gtest/gtest.h>

#include "check/isolation/sessions.h"
#include "check/judge.h"
#include "check/test_history.h"
#include "check/weak_consistency/causal.h"
#include "check/weak_consistency/certain.h"
#include "check/weak_consistency/sequential.h"

namespace kvorum::check::many_clients_test {
namespace {

constexpr int kClients = 1000;
constexpr std::size_t kClockBytes = std::size_t{2} * kClients * kClients * sizeof(std::uint32_t);
constexpr std::chrono::hours kAmple{1};

// Each client reads a stale value and writes a new one: sequential, but not linearizable.
std::string stale_reads() {
  std::string text;
  for (int i = 0; i < kClients; ++i) {
    const auto seen = i < 2 ? "-" : std::to_string(i - 2);
    text += fmt::format("{} get x {} {}-{};", i, seen, 10 * i, 10 * i + 1);
    text += fmt::format("{} put x {} {}-{};", i, i, 10 * i + 2, 10 * i + 3);
  }
  return text;
}

// Not sequential, but every causal model allows it.
constexpr const char* kBothMissed =
    "0 put a 1 20000-20001; 0 get b - 20002-20003; 1 put b 1 20000-20001; 1 get a - 20002-20003";

TEST(ManyClients, SessionGuaranteesNeedNoClocks) {
  const auto history = small_history(stale_reads() + kBothMissed);
  for (const auto kind : {ModelKind::kReadYourWrites, ModelKind::kMonotonicReads,
                          ModelKind::kMonotonicWrites, ModelKind::kWritesFollowReads}) {
    EXPECT_EQ(judge(history, {kind, 0}, {kAmple, kClockBytes / 10}).answer, Answer::kOk);
  }
}

TEST(ManyClients, CausalModelsNeedClocksOnlyWithoutASequentialOrder) {
  const auto sequential = small_history(stale_reads());
  const auto causal = small_history(stale_reads() + kBothMissed);
  for (const auto kind : {ModelKind::kCc, ModelKind::kCcv, ModelKind::kCm}) {
    EXPECT_EQ(judge(sequential, {kind, 0}, {kAmple, kClockBytes / 2}).answer, Answer::kOk);
    EXPECT_EQ(judge(causal, {kind, 0}, {kAmple, kClockBytes / 2}).reason, "memory");
    EXPECT_EQ(judge(causal, {kind, 0}, {kAmple, kClockBytes * 3 / 2}).answer, Answer::kOk);
  }
}

TEST(ManyClients, ABudgetThatEndsAfterMatchingStopsTheComparison) {
  const auto history = small_history(stale_reads());
  Certain certain(history, Fold::kEverySite);
  ASSERT_FALSE(certain.settle({}));
  const Budget spent(-kAmple, SIZE_MAX);
  for (const auto& found : {refute_ccv(certain.frame, certain.given, spent),
                            refute_cm(certain.frame, certain.given, spent),
                            ForcedOrder(certain, spent).saturate(certain)}) {
    ASSERT_TRUE(found);
    EXPECT_STREQ(found->stopped, "time");
  }
}

TEST(ManyClients, ConvergenceKeepsToTheBudget) {
  std::string text = "0 put x 0 0-1; 0 get x -1 9000-9001 final;";
  for (int i = 0; i < 100; ++i) {
    text += fmt::format("{} incr x +1={} {}-{};", i, i + 1, 10 * i + 2, 10 * i + 3);
  }
  const auto history = small_history(text);
  EXPECT_EQ(judge_convergence(history, {}).answer, Answer::kViolation);
  EXPECT_EQ(judge_convergence(history, {-kAmple, SIZE_MAX}).reason, "time");
}

TEST(ManyClients, NoModelStartsAfterTheBudgetIsSpent) {
  const auto ranking = judge_all(small_history(stale_reads()), {-kAmple, SIZE_MAX});
  ASSERT_FALSE(ranking.verdicts.empty());
  for (const auto& verdict : ranking.verdicts) {
    EXPECT_EQ(verdict.detail, "the budget was spent on other models");
  }
}

TEST(ManyClients, TheClocksOfTransactionsKeepToTheBudget) {
  isolation::Graph graph;
  graph.add_node(0);
  ASSERT_TRUE(graph.sort().empty());
  isolation::VectorClocks clocks(graph, {{0}});
  EXPECT_STREQ(clocks.update({-kAmple, SIZE_MAX}), "time");
  EXPECT_STREQ(clocks.update({kAmple, 0}), "memory");
  EXPECT_EQ(clocks.update({}), nullptr);
}

}  // namespace
}  // namespace kvorum::check::many_clients_test
