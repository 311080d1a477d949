#include "node/base/cluster/clock.h"

#include <gtest/gtest.h>

#include <cstdint>

#include "node/base/cluster/test_metadata.h"

namespace kvorum::node::cluster_clock_test {
namespace {

constexpr NodeId kLeader(2);
constexpr std::int64_t kDelayMs = 40;

// The leader's log time is this node's wall clock.
struct ClusterClockTest : ClusterFixture {
  void SetUp() override {
    form();
    for (int probe = 0; probe < 8; ++probe) {
      elapse(250ms);
      receive(kDelayMs);
      cluster.clock.walls().on_round_trip(kLeader, 2 * kDelayMs * 1ms, now().mono);
    }
  }
  void receive(std::int64_t age_ms, std::int64_t wall_step_ms = 0, std::int64_t log_step_ms = 0) {
    raft::Message message;
    message.from = kLeader;
    message.wall = now().wall + (wall_step_ms - age_ms);
    message.log_time = now().wall + (log_step_ms - age_ms);
    cluster.clock.walls().on_reading(kLeader, message.wall, now().mono);
    cluster.clock.follow(log_clock, message, now());
    elapse(50ms);
  }
  std::int64_t ahead_ms() const { return log_clock.at(now().mono) - now().wall; }

  LogClock log_clock;
};

TEST_F(ClusterClockTest, AMessagesAgeIsAddedToItsLogTime) { EXPECT_EQ(ahead_ms(), 0); }

TEST_F(ClusterClockTest, NeitherABacklogNorAStepBackMovesTheClock) {
  receive(5'000);
  EXPECT_EQ(ahead_ms(), 0);
  receive(kDelayMs, -600'000);
  EXPECT_EQ(ahead_ms(), 0);
}

TEST_F(ClusterClockTest, AStaleMessageStillProvesThatItsLogTimeWasReached) {
  receive(1'000, 0, 60'000);
  EXPECT_EQ(ahead_ms(), 59'000);
}

TEST_F(ClusterClockTest, AFirstReadingIsNoOlderThanTheProcess) {
  log_clock = LogClock();
  receive(kDelayMs, -600'000, -600'000);
  EXPECT_LT(ahead_ms(), -597'000);
}

TEST_F(ClusterClockTest, AReadingBeforeTheFirstRoundTripIsProvisional) {
  EXPECT_FALSE(cluster.clock.is_provisional());
  cluster.clock.walls().keep_only({});
  log_clock = LogClock();
  receive(15'000);
  EXPECT_EQ(ahead_ms(), -15'000);
  EXPECT_TRUE(cluster.clock.is_provisional());
  cluster.clock.walls().on_round_trip(kLeader, 2 * kDelayMs * 1ms, now().mono);
  receive(kDelayMs);
  EXPECT_EQ(ahead_ms(), 0);
  EXPECT_FALSE(cluster.clock.is_provisional());
}

TEST_F(ClusterClockTest, AnUnmeasuredAgeNeverTakesTheClockPastTheWallClock) {
  cluster.clock.walls().keep_only({});
  log_clock = LogClock();
  receive(kDelayMs);
  EXPECT_EQ(ahead_ms(), 0);
  // A peer whose wall clock is 100 ms behind returns this node's time to it at once.
  for (int echo = 0; echo < 5; ++echo) {
    receive(0, -100, ahead_ms());
  }
  EXPECT_EQ(ahead_ms(), 0);
  receive(kDelayMs, 0, 1'000);
  EXPECT_EQ(ahead_ms(), 1'000 - kDelayMs);
}

TEST_F(ClusterClockTest, TheWallClockMakesUpOnlyForRounding) {
  for (const std::int64_t lag_ms : {1, 2, 3}) {
    log_clock = LogClock();
    receive(kDelayMs, 0, -lag_ms);
    EXPECT_EQ(ahead_ms(), lag_ms <= 2 ? 0 : -lag_ms);
  }
}

TEST_F(ClusterClockTest, APartitionThatLagsGroup0DoesNotJumpToItsTime) {
  const std::vector<NodeId> nodes = {kLeader};
  meta.mutable_clock().steer(std::nullopt, now().mono);
  meta.mutable_clock().reach(now().wall, now().mono);
  EXPECT_EQ(cluster.clock.estimate_first_time(nodes, now()), now().wall);
  const auto lagging = now().wall + -60'000;
  EXPECT_EQ(cluster.clock.estimate_time(nodes, ClockOffset{60'000}, lagging + -500, now()),
            lagging);
}

TEST_F(ClusterClockTest, PeersMayBeOffByTheirRoundTrips) {
  EXPECT_EQ(cluster.clock.error_to_peers_ms(), 4 * kDelayMs + 2);
}

}  // namespace
}  // namespace kvorum::node::cluster_clock_test
