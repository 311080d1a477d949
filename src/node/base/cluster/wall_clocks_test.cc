#include "node/base/cluster/wall_clocks.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdlib>
#include <optional>
#include <vector>

namespace kvorum::node::wall_clocks_test {
namespace {

constexpr WallMs kStart{1'700'000'000'000};
constexpr NodeId kSelf{1};
constexpr NodeId kPeer{2};
constexpr Duration kAssumedRoundTrip = 300ms;

// The peer's clock is right. It sends a heartbeat every 50 ms, and a probe every 250 ms.
struct Link {
  Now now() const { return {Instant(5s) + elapsed, true_time() + own_error_ms}; }
  WallMs true_time() const { return kStart + elapsed / 1ms; }
  WallMs reading() const { return true_time() + (peer_error_ms - inbound / 1ms); }

  void run_for(Duration duration, bool has_probes = true) {
    for (const auto end = elapsed + duration; elapsed < end;) {
      elapsed += 50ms;
      clocks.on_reading(kPeer, reading(), now().mono);
      if (has_probes && elapsed % 250ms == 0ms) {
        clocks.on_round_trip(kPeer, inbound + outbound, now().mono);
      }
    }
  }
  // Of the estimate of the peer's clock.
  std::int64_t error_ms() const {
    return clocks.of_most({kPeer}, now()).value_or(WallMs()) - (true_time() + peer_error_ms);
  }
  WallClocks::Age age() const { return clocks.age(kPeer, reading(), now()); }

  Duration inbound{};
  Duration outbound{};
  std::int64_t own_error_ms = 0;
  std::int64_t peer_error_ms = 0;
  Duration elapsed{};
  WallClocks clocks{kSelf, kAssumedRoundTrip};
};

TEST(WallClocks, AMajorityDecides) {
  WallClocks clocks(kSelf, kAssumedRoundTrip);
  const std::vector<NodeId> nodes = {kSelf, NodeId(2), NodeId(3), NodeId(4)};
  const Instant start(5s);
  const Now now{start + 7s, kStart + 600'000};
  clocks.on_handshake(NodeId(2), kStart, start);
  EXPECT_EQ(clocks.of_most(nodes, now), std::nullopt);
  clocks.on_handshake(NodeId(3), kStart + 3, start);
  EXPECT_EQ(clocks.of_most(nodes, now), kStart + 7'000) << "what three of four have reached";
  EXPECT_EQ(clocks.of_most({kSelf, NodeId(2), NodeId(3)}, now), kStart + 7'003);
}

TEST(WallClocks, TwoDifferentClocksAreNoMajority) {
  WallClocks clocks(kSelf, kAssumedRoundTrip);
  const std::vector<NodeId> nodes = {kSelf, NodeId(2), NodeId(3)};
  const Now now{Instant(5s), kStart};
  EXPECT_FALSE(clocks.majority_agrees(nodes, 1s, now));
  clocks.on_handshake(NodeId(2), kStart + -60'000, now.mono);
  EXPECT_FALSE(clocks.majority_agrees(nodes, 1s, now));
  clocks.on_handshake(NodeId(3), kStart + -61'000, now.mono);
  EXPECT_TRUE(clocks.majority_agrees(nodes, 1s, now));
  EXPECT_FALSE(clocks.majority_agrees(nodes, 999ms, now));
}

TEST(WallClocks, AnInvalidClockCausesNoOverflow) {
  for (const auto wall : {WallMs(INT64_MAX), WallMs(INT64_MIN)}) {
    WallClocks clocks(kSelf, kAssumedRoundTrip);
    const Now now{Instant(5s), kStart};
    clocks.on_reading(kPeer, wall, now.mono);
    clocks.on_round_trip(kPeer, Duration::max(), now.mono);
    EXPECT_EQ(clocks.of_most({kPeer}, now) > kStart, wall > kStart);
    EXPECT_GE(clocks.age(kPeer, wall, now).estimate_ms, 0);
  }
}

TEST(WallClocks, RightClocksAgreeOnAnyLink) {
  for (const Duration inbound : {0ms, 40ms, 5000ms}) {
    for (const Duration outbound : {0ms, 40ms, 1000ms}) {
      Link link{.inbound = inbound, .outbound = outbound};
      link.run_for(1s);
      EXPECT_EQ(link.error_ms(), 0);
      EXPECT_EQ(link.age().estimate_ms, inbound / 1ms);
      EXPECT_FALSE(link.age().is_stale);
    }
  }
}

TEST(WallClocks, AWrongClockCostsAtMostItsErrorAndTheRoundTrip) {
  for (const Duration inbound : {0ms, 50ms, 100ms}) {
    for (std::int64_t own_error_ms = -300; own_error_ms <= 300; ++own_error_ms) {
      Link link{.inbound = inbound, .outbound = 100ms - inbound, .own_error_ms = own_error_ms};
      link.run_for(1s);
      ASSERT_LE(std::abs(link.error_ms()), std::abs(own_error_ms));
      ASSERT_LE(std::abs(link.error_ms()), inbound == 50ms ? 51 : 101);
    }
  }
}

TEST(WallClocks, AClockThatIsFarOffCostsNothingOnASymmetricLink) {
  for (const std::int64_t own_error_ms : {-600'000, 600'000}) {
    Link link{.inbound = 80ms, .outbound = 80ms, .own_error_ms = own_error_ms};
    link.run_for(1s, false);
    EXPECT_EQ(link.error_ms(), -80) << "before the first round trip";
    link.run_for(1s);
    EXPECT_EQ(link.error_ms(), 0);
  }
}

TEST(WallClocks, RightClocksAgreeWhileTheDelayChanges) {
  Link link{.inbound = 200ms};
  link.run_for(1s, false);
  EXPECT_EQ(link.error_ms(), 0) << "before the first round trip";
  for (const Duration inbound : {1ms, 3000ms, 40ms, 5000ms, 0ms}) {
    link.inbound = inbound;
    for (int beat = 0; beat < 73; ++beat) {
      link.run_for(50ms);
      ASSERT_EQ(link.error_ms(), 0) << inbound / 1ms << " ms, heartbeat " << beat;
    }
  }
}

TEST(WallClocks, ABacklogDoesNotWidenTheInterval) {
  Link link{.own_error_ms = 3'000};
  link.run_for(3s);
  link.elapsed += 5s;
  for (link.inbound = 5s; link.inbound > 0s; link.inbound -= 250ms) {
    link.clocks.on_reading(kPeer, link.reading(), link.now().mono);
    EXPECT_TRUE(link.age().is_stale);
    link.clocks.on_round_trip(kPeer, link.inbound, link.now().mono);
  }
  for (int beat = 0; beat < 60; ++beat) {
    link.run_for(50ms);
    ASSERT_EQ(link.error_ms(), 0) << beat;
  }
}

TEST(WallClocks, QueuedProbesDoNotMakeAWrongClockPassForADelay) {
  for (const bool reconnects : {false, true}) {
    Link link{.own_error_ms = 600'000};
    link.run_for(3s);
    if (reconnects) {
      link.clocks.on_handshake(kPeer, link.reading(), link.now().mono);
    }
    link.outbound = 4s;
    link.run_for(20s);
    EXPECT_EQ(link.error_ms(), 0);
    link.run_for(20s);
    EXPECT_EQ(link.error_ms(), 2'000) << "a round trip that lasts is the link's";
  }
}

TEST(WallClocks, AQueueThatGrowsSlowlyCostsAtMostTheUncongestedRoundTrip) {
  Link link{.inbound = 20ms, .outbound = 20ms, .own_error_ms = 600'000};
  link.run_for(3s);
  for (int second = 0; second < 25; ++second) {
    link.outbound += 30ms;
    link.run_for(1s);
    ASSERT_LE(std::abs(link.error_ms()), 40) << second;
  }
  link.inbound = 500ms;
  link.run_for(50ms);
  EXPECT_FALSE(link.age().is_stale);
}

TEST(WallClocks, AFormerMemberIsForgotten) {
  Link link{.inbound = 2s};
  link.run_for(1s);
  link.clocks.keep_only({kSelf, kPeer});
  EXPECT_EQ(link.clocks.longest_round_trip(), 2s);
  link.clocks.keep_only({kSelf});
  EXPECT_EQ(link.clocks.longest_round_trip(), 0s);
}

TEST(WallClocks, AStepBackIsStaleUntilTheIntervalHasFollowedIt) {
  Link link;
  link.run_for(3s);
  link.peer_error_ms = -600'000;
  link.run_for(50ms);
  EXPECT_TRUE(link.age().is_stale);
  link.run_for(2s);
  EXPECT_FALSE(link.age().is_stale);
  EXPECT_EQ(link.error_ms(), 0);
}

TEST(WallClocks, OnlyAPauseOfThisProcessExplainsAnOldHandshake) {
  for (const bool is_paused : {false, true}) {
    Link link{.inbound = 5s};
    for (; link.elapsed < 5s; link.elapsed += is_paused ? 5s : 100ms) {
      link.clocks.on_turn(link.now().mono);
    }
    link.clocks.on_turn(link.now().mono);
    link.clocks.on_handshake(kPeer, link.reading(), link.now().mono);
    EXPECT_EQ(link.age().estimate_ms, is_paused ? 5000 : 0);
    EXPECT_FALSE(link.age().is_stale);
  }
}

TEST(WallClocks, APeerThatRestartsWithAnEarlierClockIsMeasuredAgain) {
  Link link{.peer_error_ms = 600'000};
  link.run_for(3s);
  link.peer_error_ms = 0;
  link.clocks.on_handshake(kPeer, link.reading(), link.now().mono);
  link.clocks.on_round_trip(kPeer, 0ms, link.now().mono);
  EXPECT_EQ(link.error_ms(), 0);
}

}  // namespace
}  // namespace kvorum::node::wall_clocks_test
