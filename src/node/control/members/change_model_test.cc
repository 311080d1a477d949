// No membership change is a dead end within small limits, and some are without each rule.
#include <gtest/gtest.h>

#include "base/test_size.h"
#include "node/control/members/test_change_model.h"

namespace kvorum::node::change_model {
namespace {

void expect_way_out(const Bounds& bounds, Rules rules = {}) {
  const auto outcome = search(bounds, rules);
  EXPECT_EQ(outcome.dead_end, "");
  EXPECT_GT(outcome.states, 100U);
}

TEST(ChangeModel, WithoutASpareMachineTheWayOutIsToCancel) {
  expect_way_out({});
  EXPECT_EQ(search({}, {.cancels = false}).dead_end, "start, remove 1, die 2");
}

// As in a cluster whose dead node keeps the cluster version too old for cancelling.
TEST(ChangeModel, WithoutCancellingAReplacementMustJoinDuringTheRemoval) {
  expect_way_out({.spares = 1}, {.cancels = false});
  EXPECT_EQ(search({.spares = 1}, {.cancels = false, .joins_during_change = false}).dead_end,
            "start, remove 1, die 2");
}

TEST(ChangeModel, WithoutCancellingADeadNodeMustBeRemovedDuringTheRemoval) {
  EXPECT_EQ(search({.spares = 1}, {.cancels = false, .removes_during_change = false}).dead_end,
            "start, remove 1, die 2");
}

TEST(ChangeModel, AStalledNodeIsReplacedLikeADeadOne) {
  expect_way_out({.spares = 1, .stalls = true}, {.cancels = false});
}

TEST(ChangeModel, ARemovalThatIgnoresZonesCompletes) {
  expect_way_out({.deaths = 0, .zones = "abcaa"}, {.cancels = false});
}

class LargeChangeModel : public testing::Test {
 protected:
  void SetUp() override {
    SKIP_UNLESS_LONG_RUN();
    if (kSanitized) {
      GTEST_SKIP() << "too slow with a sanitizer";
    }
  }
};

TEST_F(LargeChangeModel, SeveralCommands) {
  expect_way_out({.nodes = 3, .commands = 2, .spares = 1});
  expect_way_out({.commands = 2});
}

TEST_F(LargeChangeModel, TwoDeaths) {
  expect_way_out({.deaths = 2, .spares = 2});
  expect_way_out({.nodes = 5, .deaths = 2});
}

TEST_F(LargeChangeModel, AwayMembers) {
  expect_way_out({.commands = 2, .heals = true});
  expect_way_out({.nodes = 6, .heals = true});
  expect_way_out({.deaths = 2, .spares = 1, .heals = true});
}

TEST_F(LargeChangeModel, Zones) {
  expect_way_out({.commands = 2, .zones = "abcabc"});
  expect_way_out({.nodes = 5, .deaths = 2, .spares = 1, .zones = "abcabca"});
}

}  // namespace
}  // namespace kvorum::node::change_model
