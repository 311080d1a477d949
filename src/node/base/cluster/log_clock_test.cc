#include "node/base/cluster/log_clock.h"

#include <gmock/gmock.h>

namespace kvorum::node {
namespace {

constexpr WallMs kThen{1'700'000'000'000};
constexpr Duration kLeaderBeat = 50ms;

Instant after(Duration duration) { return Instant(5s) + duration; }

TEST(LogClock, RunsOnFromTheLastStampWhateverWallClocksDo) {
  LogClock clock(kThen, after(0s));
  clock.steer(kThen, after(0s));
  clock.steer(kThen + 3'600'000, after(1s));
  EXPECT_EQ(clock.at(after(11s)), kThen + 11'500) << "5 % faster";
  clock.steer(kThen + -3'600'000, after(11s));
  EXPECT_EQ(clock.at(after(21s)), kThen + 21'000) << "5 % slower";
  clock.steer(std::nullopt, after(21s));
  EXPECT_EQ(clock.at(after(31s)), kThen + 31'000);
}

TEST(LogClock, SteeringEndsWhereItIsRight) {
  LogClock clock(kThen, after(0s));
  clock.steer(kThen, after(0s));
  clock.steer(kThen + 100, after(0s));
  EXPECT_EQ(clock.at(after(1s)), kThen + 1'050);
  EXPECT_EQ(clock.at(after(2s)), kThen + 2'100);
  EXPECT_EQ(clock.at(after(9s)), kThen + 9'100);
}

TEST(LogClock, JumpsForwardOnlyBeforeItRuns) {
  LogClock clock(kThen, after(0s));
  clock.jump(std::nullopt, after(0s));
  EXPECT_EQ(clock.at(after(1s)), kThen + 1'000) << "not without a majority";
  clock.jump(kThen + -5'000, after(1s));
  EXPECT_EQ(clock.at(after(1s)), kThen + 1'000);
  clock.jump(kThen + 50'000, after(1s));
  EXPECT_EQ(clock.at(after(1s)), kThen + 50'000);
  EXPECT_FALSE(clock.runs());
  clock.steer(kThen + 50'000, after(1s));
  EXPECT_TRUE(clock.runs());
  clock.jump(kThen + 90'000, after(1s));
  EXPECT_EQ(clock.at(after(1s)), kThen + 50'000);
}

TEST(LogClock, TracksItsLeaderAndDoesNotGoBackForADelay) {
  LogClock clock(kThen, after(0s));
  clock.jump(kThen + 600'000, after(0s));
  clock.follow(kThen + 10'000, after(1s), kLeaderBeat);
  EXPECT_EQ(clock.at(after(1s)), kThen + 10'000) << "what was only guessed goes";
  clock.follow(kThen + 12'005, after(3s), kLeaderBeat);
  EXPECT_EQ(clock.at(after(3s)), kThen + 12'005);
  // A heartbeat that took 200 ms.
  clock.follow(kThen + 12'805, after(4s), kLeaderBeat);
  EXPECT_EQ(clock.at(after(4s)), kThen + 13'005);
  EXPECT_EQ(clock.at(after(4050ms)), kThen + 13'005);
  EXPECT_EQ(clock.at(after(5s)), kThen + 13'955);
}

// Time that is lost here comes back as a jump when all nodes restart, and keys then expire early.
TEST(LogClock, ALateHeartbeatBeforeAnElectionCostsNoTime) {
  for (const Duration delay : {Duration(1s), Duration(60s)}) {
    LogClock clock(kThen, after(0s));
    clock.follow(kThen, after(0s), kLeaderBeat);
    clock.follow(kThen + 50, after(delay + 50ms), kLeaderBeat);
    clock.steer(std::nullopt, after(delay + 1s));
    EXPECT_EQ(clock.at(after(delay + 1s)), kThen + (delay + 1s - kLeaderBeat) / 1ms);
  }
}

TEST(LogClock, AFollowerThatIsFarAheadAdoptsTheTimeOfItsLeader) {
  LogClock clock(kThen, after(0s));
  clock.follow(kThen + 3'600'000, after(0s), kLeaderBeat);
  clock.follow(kThen + 10'000, after(10s), kLeaderBeat);
  clock.steer(std::nullopt, after(11s));
  EXPECT_EQ(clock.at(after(11s)), kThen + 11'000);
}

TEST(LogClock, ADifferenceThatLastsIsNoDelay) {
  LogClock clock(kThen, after(0s));
  clock.follow(kThen, after(0s), kLeaderBeat);
  clock.follow(kThen + 70'000, after(100s), kLeaderBeat);
  EXPECT_EQ(clock.at(after(100s)), kThen + 100'000);
  clock.follow(kThen + 72'000, after(102s), kLeaderBeat);
  EXPECT_EQ(clock.at(after(102s)), kThen + 72'000);
}

TEST(LogClock, ABetterEstimateReplacesOneThatWasFarAhead) {
  LogClock clock(kThen, after(0s));
  clock.jump(kThen + 3'600'000, after(0s));
  clock.jump(kThen + 20'000, after(1s));
  EXPECT_EQ(clock.at(after(1s)), kThen + 20'000);
  clock.jump(kThen + 19'500, after(1s));
  EXPECT_EQ(clock.at(after(1s)), kThen + 20'000) << "this one may only be late";
  clock.jump(kThen + -3'600'000, after(2s));
  EXPECT_EQ(clock.at(after(2s)), kThen + 2'000) << "never below the last stamp";
}

TEST(LogClock, IsNeverBelowAStamp) {
  LogClock clock(kThen, after(0s));
  clock.reach(kThen + -1, after(0s));
  EXPECT_EQ(clock.at(after(0s)), kThen);
  clock.reach(kThen + 20'000, after(1s));
  EXPECT_EQ(clock.at(after(2s)), kThen + 21'000) << "and runs on from there";
}

// Clocks that run 1 % fast or slow, a leader that changes, and heartbeats that take their time.
TEST(LogClock, ATrackedClockStaysWithItsLeader) {
  LogClock leader(kThen, after(0s));
  LogClock follower(kThen, after(0s));
  auto last = kThen;
  for (int i = 1; i <= 20'000; ++i) {
    const auto now = i * Duration(50ms);
    const auto fast = after(now + now / 100);
    leader.steer(kThen + now / 1ms, fast);
    follower.follow(leader.at(fast), after(now - now / 100), kLeaderBeat);
    ASSERT_GE(follower.at(after(now - now / 100)), last);
    last = follower.at(after(now - now / 100));
    ASSERT_NEAR(static_cast<double>(last - kThen), static_cast<double>(now / 1ms), 5) << i;
  }
}

}  // namespace
}  // namespace kvorum::node
