#include "node/cluster/peer_health.h"

#include <gtest/gtest.h>

#include "node/cluster/test_metadata.h"

namespace kvorum::node::peer_health_test {
namespace {

constexpr NodeId kSelf(1);
constexpr NodeId kSecond(2);
constexpr NodeId kThird(3);

struct PeerHealthTest : ClusterFixture {
  void SetUp() override {
    form(kNewestVersion);
    peer_up(hello(2));
    peer_up(hello(3));
    health.refresh();
  }
  // Only the second node answers.
  void probe(int intervals, Duration round_trip = 1ms) {
    for (; intervals > 0; --intervals) {
      elapse(kProbeInterval);
      health.on_round_trip(kSecond, round_trip);
      health.refresh();
    }
  }

  PeerHealth& health = cluster.peer_health;
};

TEST_F(PeerHealthTest, ANewLinkAnswersUntilItsFirstProbeIsOverdue) {
  probe(4);
  EXPECT_TRUE(health.ranking().is_uniform());
  probe(2);
  EXPECT_TRUE(health.answers(kSelf));
  EXPECT_TRUE(health.answers(kSecond));
  EXPECT_FALSE(health.answers(kThird));
}

TEST_F(PeerHealthTest, OnlyALastingDelayIsADistance) {
  probe(2, 40ms);
  EXPECT_EQ(health.round_trip(kSelf, kSecond), std::nullopt);
  probe(1);
  probe(7, 70ms);
  for (int queued = 0; queued < 20; ++queued) {
    health.on_round_trip(kSecond, 3s);
  }
  EXPECT_EQ(health.round_trip(kSelf, kSecond), 1ms);
  probe(1, 70ms);
  EXPECT_EQ(health.round_trip(kSecond, kSelf), 70ms);
}

TEST_F(PeerHealthTest, AnOwnPauseChangesNoRank) {
  probe(8);
  elapse(5s);
  health.refresh();
  EXPECT_FALSE(health.ranking().is_silent(kSecond));
  EXPECT_TRUE(health.ranking().is_silent(kThird));
}

TEST_F(PeerHealthTest, ALinkBetweenPeersNeedsARecentReportAndNoDenial) {
  health.on_report(kSecond, HealthReport{{{kThird, 70ms}}, {}});
  EXPECT_EQ(health.round_trip(kThird, kSecond), 70ms);
  health.on_report(kThird, HealthReport());
  EXPECT_FALSE(health.are_linked(kSecond, kThird));
  health.on_report(kThird, std::nullopt);
  EXPECT_TRUE(health.are_linked(kSecond, kThird));
  probe(4);
  EXPECT_FALSE(health.are_linked(kSecond, kThird));
}

}  // namespace
}  // namespace kvorum::node::peer_health_test
