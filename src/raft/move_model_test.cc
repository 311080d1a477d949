// Moving a replica is safe within small limits, and unsafe without the rules of the protocol.
#include <gtest/gtest.h>

#include "base/test_size.h"
#include "raft/test_move_model.h"

namespace kvorum::raft::move_model {
namespace {

constexpr NodeSet kA = only(0);
constexpr NodeSet kB = only(1);
constexpr NodeSet kC = only(2);
constexpr NodeSet kD = only(3);

Rules without(bool Rules::* rule) {
  Rules rules;
  rules.*rule = false;
  return rules;
}

Outcome expect_safe(const Bounds& bounds, Rules rules = {}) {
  auto outcome = search(bounds, rules);
  EXPECT_EQ(outcome.violation, "") << testing::PrintToString(bounds.plan) << "\n" << outcome.trace;
  return outcome;
}

void expect_needed(bool Rules::* rule, const Bounds& bounds, std::string_view violation) {
  const auto outcome = search(bounds, without(rule));
  EXPECT_EQ(outcome.violation, violation) << outcome.trace;
}

TEST(MoveModel, MovesAReplica) {
  EXPECT_TRUE(expect_safe({.nodes = 3, .terms = 1, .plan = {kA | kB, kA | kC}}).finished);
}

void expect_heals(const Bounds& bounds) {
  const auto outcome = expect_safe(bounds, {.demotes_first = true});
  EXPECT_TRUE(outcome.finished);
  EXPECT_EQ(outcome.fewest_voters, std::popcount(bounds.plan.back()) - 1);
}

TEST(MoveModel, HealingDemotesBeforeItPromotes) { expect_heals({3, 1, {kA | kB, kA | kC}}); }

TEST(MoveModel, LeaderMustNotFollowAStalePlacement) {
  expect_needed(&Rules::leader_checks_number, {3, 2, {kA | kB}}, kOnMinority);
}

TEST(MoveModel, DropNeedsAReportWithTheCurrentNumber) {
  expect_needed(&Rules::drop_checks_number, {3, 1, {kA | kB, kA | kB | kC, kA | kB}}, kOnMinority);
}

TEST(MoveModel, DeletionNeedsATableAsNewAsTheLog) {
  expect_needed(&Rules::deletion_checks_number, {3, 1, {kA | kB, kA | kB | kC}}, kOnMinority);
}

TEST(MoveModel, DeletionMustKeepTheTerm) {
  expect_needed(&Rules::keeps_term, {3, 2, {kA}}, kIncompleteLeader);
}

// The rival candidate and the node that votes twice both miss all entries. With fewer than five
// nodes, the others could not commit the removal.
TEST(MoveModel, DeletionMustKeepTheVote) {
  expect_needed(&Rules::keeps_vote, {5, 1, {kA | kB | kC | kD}}, kTwoLeaders);
}

TEST(MoveModel, SecondDeletionMustKeepTheFloor) {
  expect_needed(&Rules::keeps_old_floor, {3, 2, {kA}}, kIncompleteLeader);
}

TEST(MoveModel, VoterMustCheckItsFloor) {
  expect_needed(&Rules::voter_checks_floor, {3, 2, {kA}}, kIncompleteLeader);
}

TEST(MoveModel, CandidateMustCheckItsFloor) {
  expect_needed(&Rules::candidate_checks_floor, {3, 2, {kA}}, kIncompleteLeader);
}

class LargeMoveModel : public testing::Test {
 protected:
  void SetUp() override {
    SKIP_UNLESS_LONG_RUN();
    if (kSanitized) {
      GTEST_SKIP() << "too slow with a sanitizer";
    }
  }
};

TEST_F(LargeMoveModel, ShrinksAGroup) {
  EXPECT_TRUE(expect_safe({3, 2, {kA}}).finished);
  EXPECT_TRUE(expect_safe({3, 3, {kA | kB}}).finished);
  EXPECT_TRUE(expect_safe({4, 2, {kA | kB | kC}}).finished);
  EXPECT_TRUE(expect_safe({5, 1, {kA | kB | kC | kD}}).finished);
}

TEST_F(LargeMoveModel, MovesOneOfThreeReplicas) {
  EXPECT_TRUE(expect_safe({4, 1, {kA | kB | kC, kA | kB | kD}}).finished);
}

TEST_F(LargeMoveModel, HealingDemotesBeforeItPromotes) {
  expect_heals({4, 1, {kA | kB | kC, kA | kB | kD}});
  expect_heals({3, 2, {kA | kB, kA | kC}});
  expect_heals({3, 1, {kA | kB, kA | kC, kA | kB}});  // the replacement fails in turn
}

TEST_F(LargeMoveModel, DeletedReplicaReturnsAndLeads) {
  for (const Plan& plan :
       {Plan{kA | kB, kB | kC}, Plan{kA | kB, kA | kB | kC, kA | kB}, Plan{kA | kB, kC}}) {
    const auto outcome = expect_safe({3, 2, plan});
    EXPECT_TRUE(outcome.finished);
    EXPECT_TRUE(outcome.returned);
  }
}

// A new voter counts only once it acknowledges its promotion, whose number prevents a deletion.
TEST_F(LargeMoveModel, EarlyPromotionIsSafe) {
  expect_safe({3, 2, {kA | kB, kB | kC}}, without(&Rules::promotion_needs_latest_ack));
}

}  // namespace
}  // namespace kvorum::raft::move_model
