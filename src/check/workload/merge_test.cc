// Histories of keyspaces with conflict=merge.
#include <gtest/gtest.h>

#include "check/input/load.h"
#include "check/judge.h"
#include "check/test_history.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::check::merge_test {
namespace {

// Every request but the final ones uses this many of three replicas.
History merged(std::string_view text, std::uint8_t replicas = 1) {
  auto history = small_history(text);
  for (auto& op : history.operations) {
    if (!op.final) {
      op.quorum = {.n = 3, .replicas = replicas, .conflict = Conflict::kMerge};
    }
  }
  return history;
}

Answer answer(const History& history, ModelKind model) {
  return judge(history, {model, 0}, {}).answer;
}

TEST(MergedHistories, IncrementsMayReturnTheSameValueButAllCount) {
  const std::string both = "0 incr x +1=1 0-1; 1 incr x +1=1 2-3;";
  for (const auto model : {ModelKind::kCounter, ModelKind::kDurability}) {
    EXPECT_EQ(answer(merged(both + "9 get x 2 9-9 final"), model), Answer::kOk);
    EXPECT_EQ(answer(merged(both + "9 get x 1 9-9 final"), model), Answer::kViolation);
    EXPECT_EQ(answer(merged(both + "9 get x 3 9-9 final"), model), Answer::kViolation);
    EXPECT_EQ(answer(small_history(both + "9 get x 2 9-9 final"), model), Answer::kViolation);
  }
}

TEST(MergedHistories, AnIncrementIncludesItselfAndNothingLater) {
  EXPECT_EQ(answer(merged("0 incr x +2=1 0-1"), ModelKind::kCounter), Answer::kViolation);
  EXPECT_EQ(answer(merged("0 incr x +1=2 0-1; 1 incr x +1=1 2-3"), ModelKind::kCounter),
            Answer::kViolation);
}

TEST(MergedHistories, ACounterMayBeStaleOnlyWithoutIntersectingQuorums) {
  const auto* stale = "0 incr x +1=1 0-1; 1 get x - 2-3";
  EXPECT_EQ(answer(merged(stale, 1), ModelKind::kCounter), Answer::kOk);
  EXPECT_EQ(answer(merged(stale, 2), ModelKind::kCounter), Answer::kViolation);
}

TEST(MergedHistories, ASetHasNoOrder) {
  const std::string adds = "0 append x b, 0-1; 0 append x a, 2-3;";
  for (const auto model : {ModelKind::kSet, ModelKind::kDurability}) {
    EXPECT_EQ(answer(merged(adds + "9 get x a,b, 9-9 final"), model), Answer::kOk);
    EXPECT_EQ(answer(merged(adds + "9 get x a, 9-9 final"), model), Answer::kViolation);
  }
}

TEST(MergedHistories, OtherKeysAreStillCheckedForDurability) {
  EXPECT_EQ(answer(merged("0 incr x +1=1 0-1; 0 put y 1 2-3; 0 put y 2 4-5;"
                          "9 get x 1 8-8 final; 9 get y 1 9-9 final"),
                   ModelKind::kDurability),
            Answer::kViolation);
}

TEST(MergedHistories, AWriteWhoseReplicasCrashedMayBeLost) {
  auto counter = merged("0 incr x +1=1 0-1; 9 get x - 9-9 final");
  auto set = merged("0 append x a, 0-1; 9 get x - 9-9 final");
  counter.operations[0].quorum.lost_ns = set.operations[0].quorum.lost_ns = 5;
  EXPECT_EQ(answer(counter, ModelKind::kCounter), Answer::kOk);
  EXPECT_EQ(answer(set, ModelKind::kSet), Answer::kOk);
}

TEST(MergedHistories, TheRuleSurvivesTheFile) {
  auto record = small_records("0 incr x +1=1 0-1").front();
  record.quorum = {.n = 3, .replicas = 1, .conflict = Conflict::kMerge};
  std::string text;
  append_json(record, text);
  EXPECT_TRUE(load_text(text, "h", {}).value().operations.at(0).is_merged_addition());
}

}  // namespace
}  // namespace kvorum::check::merge_test
