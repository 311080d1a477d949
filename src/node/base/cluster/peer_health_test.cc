#include "node/base/cluster/peer_health.h"

#include <gtest/gtest.h>

#include "node/base/cluster/test_metadata.h"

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

TEST_F(PeerHealthTest, SilenceIsCountedFromTheOverdueProbe) {
  probe(8);
  EXPECT_EQ(health.silent_for(kSecond), 0s);
  elapse(kProbeOverdue + 2s);
  EXPECT_EQ(health.silent_for(kSecond), 2s);
  cluster.membership.on_peer_down(kSecond, now().mono);
  elapse(1s);
  EXPECT_EQ(health.silent_for(kSecond), 3s);
  EXPECT_EQ(health.contact(kSecond), Contact::kDisconnected);
}

TEST_F(PeerHealthTest, AVeryLongLinkMayBeSilentForThreeRoundTrips) {
  probe(8, 1s);
  health.on_report(kSecond, HealthReport{{}, {}, true});
  elapse(3s);
  EXPECT_TRUE(health.answers(kSecond));
  EXPECT_TRUE(health.has_stalled_disk(kSecond)) << "its report lasts as long";
  elapse(1ms);
  EXPECT_EQ(health.contact(kSecond), Contact::kSilent);
}

TEST_F(PeerHealthTest, InjectedJitterCountsBeforeItIsMeasured) {
  probe(8);
  FaultRule rule;
  rule.peer = kSecond;
  rule.jitter = 900ms;
  health.set_faults({rule});
  elapse(kProbeInterval + 2 * rule.jitter);
  EXPECT_TRUE(health.answers(kSecond));
  EXPECT_FALSE(health.answers(kThird));
  health.set_faults({});
  EXPECT_FALSE(health.answers(kSecond));
}

TEST_F(PeerHealthTest, APeerThatDoesNotHearThisNodeIsUnreachable) {
  probe(8);
  EXPECT_EQ(health.contact(kSecond), Contact::kAnswers);
  EXPECT_EQ(health.contact(kThird), Contact::kSilent);
  health.on_probe(kThird);
  EXPECT_EQ(health.contact(kThird), Contact::kInboundOnly);
  EXPECT_FALSE(health.is_reachable(kThird));
  probe(4);
  EXPECT_EQ(health.contact(kThird), Contact::kSilent);
}

TEST_F(PeerHealthTest, MovingBytesExplainOnlyALimitedSilence) {
  probe(8);
  health.on_transfer(kThird);
  EXPECT_EQ(health.contact(kThird), Contact::kCongested);
  EXPECT_TRUE(health.is_reachable(kThird));
  EXPECT_TRUE(health.is_full(kThird));
  probe(4);
  EXPECT_EQ(health.contact(kThird), Contact::kSilent);
  elapse(kMaxCongestedSilence);
  health.on_transfer(kThird);
  EXPECT_EQ(health.contact(kThird), Contact::kSilent);
}

TEST_F(PeerHealthTest, MessagesShowAQueueIfTheyAreRepliesOrArriveWithoutProbes) {
  probe(8);
  health.on_message(kThird, true);
  EXPECT_EQ(health.contact(kThird), Contact::kSilent) << "it has never sent a probe";
  health.on_probe(kThird);
  health.on_message(kThird, false);
  EXPECT_EQ(health.contact(kThird), Contact::kInboundOnly);
  health.on_message(kThird, true);
  EXPECT_EQ(health.contact(kThird), Contact::kCongested);
  probe(4);
  EXPECT_EQ(health.contact(kThird), Contact::kSilent);
  health.on_message(kThird, false);
  EXPECT_EQ(health.contact(kThird), Contact::kCongested);
}

TEST_F(PeerHealthTest, ALateProbeMeansThatTheNextOneMayBeLateToo) {
  probe(8);
  probe(1, 3s);
  elapse(2s);
  EXPECT_EQ(health.contact(kSecond), Contact::kCongested);
  probe(1);
  elapse(1s);
  EXPECT_EQ(health.contact(kSecond), Contact::kSilent);
}

TEST_F(PeerHealthTest, ALinkThatAnswersIsFullAfterALastingBacklogOrDelay) {
  runtime.windows().set_link_state(kSecond, {.has_backlog = true});
  probe(20);
  EXPECT_FALSE(health.is_full(kSecond));
  probe(1);
  EXPECT_TRUE(health.is_full(kSecond));
  runtime.windows().set_link_state(kSecond, {});
  probe(7, 2s);
  EXPECT_FALSE(health.is_full(kSecond));
  probe(1, 2s);
  EXPECT_TRUE(health.is_full(kSecond));
}

TEST_F(PeerHealthTest, ABacklogForAnOverloadedPeerIsNoFullLink) {
  runtime.windows().set_link_state(kSecond, {.has_backlog = true, .is_peer_late = true});
  probe(40);
  EXPECT_FALSE(health.is_full(kSecond));
}

TEST_F(PeerHealthTest, ANearPeerBecomesDistantOnlySlowly) {
  probe(8);
  probe(40, 40ms);
  EXPECT_FALSE(health.is_distant(kSecond));
  probe(8, 40ms);
  EXPECT_TRUE(health.is_distant(kSecond));
  probe(1);
  EXPECT_FALSE(health.is_distant(kSecond));
}

TEST_F(PeerHealthTest, ACrashLoopLastsUntilARunOutlivesTheEarlierOnes) {
  health.on_probe(kSecond);
  for (const unsigned run : {1U, 2U, 1U, 2U, 3U}) {  // one probe of the first run is late
    health.on_uptime(kSecond, ClientId(run), 5s, true);
  }
  EXPECT_FALSE(health.is_crash_looping(kSecond));
  health.on_uptime(kSecond, ClientId(4), 1s, true);
  EXPECT_TRUE(health.is_crash_looping(kSecond));
  elapse(kCrashLoopAbsence);
  EXPECT_FALSE(health.is_crash_looping(kSecond));
  health.on_probe(kSecond);
  EXPECT_TRUE(health.is_crash_looping(kSecond));
  health.on_uptime(kSecond, ClientId(4), 13s, true);
  EXPECT_FALSE(health.is_crash_looping(kSecond));
}

TEST_F(PeerHealthTest, AnnouncedStopsAreNoCrashLoop) {
  health.on_probe(kSecond);
  for (unsigned run = 1; run <= 5; ++run) {
    health.on_uptime(kSecond, ClientId(run), 1s, true);
    EXPECT_FALSE(health.is_crash_looping(kSecond)) << run;
    health.on_uptime(kSecond, ClientId(run), 5s, false);
  }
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
