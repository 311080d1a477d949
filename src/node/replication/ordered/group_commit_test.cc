#include "node/replication/ordered/group_commit.h"

#include <gtest/gtest.h>

namespace kvorum::node::group_commit_test {

class GroupCommitTest : public testing::Test {
 protected:
  static constexpr Instant kStart{1s};
  static constexpr Duration kUsual = 2ms;

  void submit(std::uint64_t commands) { *commit_.submitted() += commands; }
  bool may_start(Instant now) const { return commit_.next_start(now, kUsual) <= now; }
  void finish(std::uint64_t commands, Instant now, Instant started = kStart) {
    commit_.on_finished(started, commands, now - started, now);
  }

  GroupCommit commit_;
};

TEST_F(GroupCommitTest, TheNextRoundWaitsForEveryPartitionOfTheLast) {
  submit(2);
  commit_.on_started(kStart, true);
  EXPECT_TRUE(may_start(kStart));
  commit_.on_started(kStart, true);
  finish(1, kStart + 1ms);
  EXPECT_FALSE(may_start(kStart + 1ms));
  finish(1, kStart + 2ms);
  EXPECT_TRUE(may_start(kStart + 2ms));
}

TEST_F(GroupCommitTest, AStalledPartitionDelaysOneRound) {
  commit_.on_started(kStart, true);
  const auto second = commit_.next_start(kStart + 1ms, kUsual);
  EXPECT_EQ(second, kStart + 2 * kUsual);
  commit_.on_started(second, true);
  finish(1, second + 1ms, second);
  EXPECT_TRUE(may_start(second + 1ms));

  const auto third = second + 1ms;
  commit_.on_started(third, true);
  finish(1, third + 1ms);
  EXPECT_FALSE(may_start(third + 1ms)) << "it is not part of the third round";
}

TEST_F(GroupCommitTest, NobodyWaitsForADistantPartition) {
  commit_.on_started(kStart, false);
  EXPECT_TRUE(may_start(kStart + 1ms));
}

TEST_F(GroupCommitTest, WaitsBrieflyForAnsweredClientsIfOthersHaveCome) {
  submit(3);
  commit_.on_started(kStart, true);
  submit(1);
  const auto done = kStart + 2ms;
  finish(3, done);
  submit(2);
  EXPECT_EQ(commit_.next_start(done, kUsual), done + std::chrono::microseconds(500));
  submit(1);
  EXPECT_TRUE(may_start(done));
}

TEST_F(GroupCommitTest, AFollowUpWaitsOnlyIfTheClientsCameBackDuringTheLast) {
  auto now = kStart;
  const auto run_round = [&](std::uint64_t arriving) {
    const auto started = now += 1s;
    commit_.on_started(started, true);
    submit(arriving);
    finish(1, now += kUsual, started);
  };
  const auto follow_up_waits = [&] {
    run_round(0);
    submit(1);
    commit_.on_follow_up();
    return !may_start(now);
  };
  EXPECT_FALSE(follow_up_waits());
  run_round(1);
  EXPECT_TRUE(follow_up_waits());
  EXPECT_TRUE(may_start(now + kUsual / 4));
  run_round(0);
  EXPECT_FALSE(follow_up_waits());
}

TEST_F(GroupCommitTest, ASingleClientNeverWaits) {
  submit(10);
  commit_.on_started(kStart, true);
  commit_.on_started(kStart, true);
  finish(5, kStart + 1ms);
  finish(5, kStart + 2ms);
  submit(1);
  EXPECT_TRUE(may_start(kStart + 2ms));
}

}  // namespace kvorum::node::group_commit_test
