// The choice of a leader, and the two histories that it is based on.
#include "node/replication/ordered/leadership/leader_choice.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <set>

#include "base/prng.h"
#include "node/replication/ordered/leadership/leader_tenure.h"
#include "node/replication/ordered/leadership/link_history.h"

namespace kvorum::node::leader_choice_test {
namespace {

using enum Eligibility;
using enum LeaderMove::Reason;

// Node 1 leads three healthy voters.
struct LeaderChoice : testing::Test {
  LeaderChoice() {
    for (const auto id : {1U, 2U, 3U}) {
      group.voters.push_back({NodeId(id), {}, {}, 0b111, 0, kForPreference});
    }
  }
  LeaderCandidate& voter(std::size_t id) { return group.voters.at(id - 1); }
  std::optional<LeaderMove> at_distances(Duration first, Duration second, Duration third) {
    voter(1).distance = first;
    voter(2).distance = second;
    voter(3).distance = third;
    return choose_leader(group);
  }
  static LeaderMove to(std::uint32_t id, LeaderMove::Reason reason) { return {NodeId(id), reason}; }

  LeaderSituation group{.leader = NodeId(1), .voters = {}, .balances_counts = true};
};

TEST_F(LeaderChoice, TheFirstZoneWithAnEligibleVoterWins) {
  voter(3).zone = 0;
  voter(2).zone = 1;
  EXPECT_EQ(at_distances(1ms, 1ms, 200ms), to(3, kZone));
  voter(3).eligibility = kForCount;
  EXPECT_EQ(choose_leader(group), to(2, kZone));
  voter(2).eligibility = kNone;
  EXPECT_FALSE(choose_leader(group));
}

TEST_F(LeaderChoice, CountsAreBalancedOnlyWithinTheZone) {
  voter(1).zone = voter(3).zone = 0;
  voter(1).led = 4;
  voter(3).led = 2;
  EXPECT_EQ(choose_leader(group), to(3, kCount));
  voter(3).led = 3;
  EXPECT_FALSE(choose_leader(group));
}

TEST_F(LeaderChoice, ALeaderIsFarOnlyBeyondBothLimits) {
  EXPECT_FALSE(at_distances(20ms, 1ms, 1ms));
  EXPECT_EQ(at_distances(21ms, 1ms, 1ms), to(2, kDistance));
  EXPECT_FALSE(at_distances(105ms, 70ms, 70ms));
  EXPECT_EQ(at_distances(106ms, 85ms, 70ms), to(3, kDistance));
}

TEST_F(LeaderChoice, AVoterReceivesLeadersOnlyAFifthBelowTheLimit) {
  voter(1).led = voter(2).led = 2;
  EXPECT_FALSE(at_distances(70ms, 70ms, 85ms));
  EXPECT_EQ(at_distances(70ms, 70ms, 84ms), to(3, kCount));
}

TEST_F(LeaderChoice, OnlyALinkOverridesAPin) {
  group.is_pinned = true;
  voter(2).zone = 0;
  voter(1).led = 9;
  voter(3).links = 0b1111;
  EXPECT_FALSE(at_distances(200ms, 1ms, 1ms));
  group.stranded = 0b1000;
  EXPECT_EQ(choose_leader(group), to(3, kLink));
}

TEST_F(LeaderChoice, NoMoveLosesALink) {
  voter(2).zone = 0;
  voter(2).links = 0b1011;
  group.stranded = 0b1000;
  EXPECT_FALSE(choose_leader(group));
}

TEST_F(LeaderChoice, ALeaderNeverReturnsWhileNothingChanges) {
  Prng random(1);
  group.stranded = 0b111;
  for (int run = 0; run < 5000; ++run) {
    for (auto& one : group.voters) {
      one.zone = random.chance(1, 3) ? std::optional(random.below(2)) : std::nullopt;
      one.distance = static_cast<std::int64_t>(random.below(40)) * 1ms;
      one.links = random.chance(1, 2) ? 0b111 : random.below(8);
      one.led = 1 + random.below(5);
    }
    std::set visited{group.leader};
    while (const auto move = choose_leader(group)) {
      --voter(group.leader.value()).led;
      group.leader = move->target;
      ++voter(group.leader.value()).led;
      ASSERT_TRUE(visited.insert(group.leader).second) << run;
    }
  }
}

TEST(LeaderBackoffTest, DoublesUpToItsLimitAndIsResetByAQuietHour) {
  LeaderBackoff backoff;
  Instant now;
  const auto wait_after_fault = [&] {
    const auto began = now;
    for (backoff.on_fault(now); backoff.eligibility(now) != kForPreference;) {
      now += 1s;
    }
    return (now - began) / 1s;
  };
  for (const int seconds : {30, 60, 120, 240, 480, 900, 900, 900, 900, 900}) {
    EXPECT_EQ(wait_after_fault(), seconds);
  }
  now += LeaderBackoff::kResetAfter;
  EXPECT_EQ(wait_after_fault(), 30);
}

TEST(LeaderTenureTest, ATransferThatAlwaysFailsIsRarelyRepeated) {
  LeaderTenure tenure;
  int attempts = 0;
  for (Instant now; now < Instant(3600s); now += 1s) {
    tenure.observe(Term(1), NodeId(1), now, [](NodeId) { return false; });
    if (tenure.eligibility(NodeId(2), now) == kForPreference) {
      tenure.on_transfer(NodeId(2), now + 2s);
      ++attempts;
    }
  }
  EXPECT_EQ(attempts, 8);
}

TEST(LeaderTenureTest, ADisplacedLeaderWaitsAlthoughNoSampleShowedAFault) {
  LeaderTenure tenure;
  const auto displaced = [](NodeId) { return true; };
  tenure.observe(Term(1), NodeId(1), Instant(), displaced);
  tenure.observe(Term(2), NodeId(2), Instant(1s), displaced);
  EXPECT_EQ(tenure.eligibility(NodeId(1), Instant(30s)), kForCount);
  EXPECT_EQ(tenure.eligibility(NodeId(3), Instant(30s)), kForPreference);
}

// As node 1 sees three members.
struct LinkHistoryTest : testing::Test {
  void pass(int seconds, Duration round_trip = 1ms, bool is_busy = false) {
    const auto link = [&](NodeId a, NodeId b) {
      return broken.contains({a.value(), b.value()}) ? LinkHistory::Link()
                                                     : LinkHistory::Link{true, round_trip};
    };
    auto connected = nodes;
    std::erase_if(connected, [&](NodeId node) { return !link(NodeId(1), node).works; });
    for (; seconds > 0; --seconds) {
      history.add(NodeId(1), {now += 1s, nodes, connected, link, is_busy});
    }
  }
  auto distance() const { return history.distance_to_majority(NodeId(1), nodes, NodeId(1)); }
  Eligibility after_healing(std::uint32_t node) {
    broken.clear();
    pass(1);
    return history.eligibility(NodeId(node), now);
  }

  std::vector<NodeId> nodes{NodeId(1), NodeId(2), NodeId(3)};
  std::set<std::pair<std::uint32_t, std::uint32_t>> broken;
  LinkHistory history;
  Instant now;
};

TEST_F(LinkHistoryTest, APeakOfLoadIsNoDistance) {
  pass(1);
  pass(200, 80ms, true);
  pass(30, 80ms);
  EXPECT_EQ(distance(), 1ms);
  EXPECT_EQ(history.distance_to_majority(NodeId(2), nodes, NodeId(1)), 80ms);
  pass(30, 80ms);
  EXPECT_EQ(distance(), 80ms);
  pass(1, 2ms, true);
  EXPECT_EQ(distance(), 2ms);
  pass(600, 80ms, true);
  EXPECT_EQ(distance(), 80ms);
}

TEST_F(LinkHistoryTest, ADeadNodeIsNeitherStrandedNorTheFaultOfOthers) {
  pass(1);
  broken = {{1, 3}, {2, 3}};
  pass(5);
  EXPECT_EQ(history.stranded(), 0U);
  EXPECT_FALSE(history.has_broken_link(0b111));
  EXPECT_EQ(after_healing(2), kForPreference);
  EXPECT_EQ(after_healing(3), kForLink);
}

TEST_F(LinkHistoryTest, ALateStartAndThisNodesIsolationAreNoFaults) {
  broken = {{1, 3}, {2, 3}};
  pass(5);
  EXPECT_EQ(after_healing(3), kForPreference);
  broken = {{1, 2}, {1, 3}, {2, 3}};
  pass(5);
  EXPECT_EQ(after_healing(3), kForPreference);
}

TEST_F(LinkHistoryTest, OnlyALastingBreakStrandsAMember) {
  broken = {{1, 3}};
  pass(kLastingFaultSamples - 1);
  EXPECT_EQ(history.stranded(), 0U);
  pass(1);
  EXPECT_EQ(history.stranded(), 0b100U);
}

// Three groups on three nodes, with instant elections and transfers. Only node 1 has faults.
class LeaderHour : public testing::Test {
 protected:
  // `links_at` returns the state of node 1's links. The result is that of the most restless group.
  std::uint64_t count_changes(const std::function<LinkHistory::Link(int second)>& links_at) {
    history_ = {};
    groups_ = {{NodeId(1)}, {NodeId(has_home ? 1 : 2)}, {NodeId(has_home ? 1 : 3)}};
    for (int second = 0; second < 3600; ++second) {
      const auto own = links_at(second);
      const auto link = [&](NodeId a, NodeId) {
        return a == NodeId(1) ? own : LinkHistory::Link{true, other_round_trip};
      };
      history_.add(NodeId(2), {now_ += 1s, nodes_, nodes_, link});
      for (auto& group : groups_) {
        if (group.leader == NodeId(1) && !own.works) {
          group.elect(NodeId(2));
        }
        balance(group);
      }
    }
    return std::ranges::max(groups_, {}, &Group::changes).changes;
  }

  bool has_home = false;
  Duration other_round_trip = 1ms;

 private:
  struct Group {
    NodeId leader;
    std::uint64_t changes = 0;
    LeaderTenure tenure = {};

    void elect(NodeId node) {
      leader = node;
      ++changes;
    }
  };

  LeaderSituation situation_of(const Group& group) const {
    LeaderSituation situation{.leader = group.leader, .voters = {}, .balances_counts = true};
    for (const auto node : nodes_) {
      situation.voters.push_back(
          {node, has_home && node == NodeId(1) ? std::optional<std::size_t>(0) : std::nullopt,
           history_.distance_to_majority(node, nodes_, group.leader), history_.links_of(node),
           static_cast<std::size_t>(std::ranges::count(groups_, node, &Group::leader)),
           std::min(history_.eligibility(node, now_), group.tenure.eligibility(node, now_))});
    }
    return situation;
  }
  void balance(Group& group) {
    group.tenure.observe(Term(1 + group.changes), group.leader, now_,
                         [&](NodeId former) { return was_displaced(situation_of(group), former); });
    if (const auto move = choose_leader(situation_of(group))) {
      group.tenure.on_transfer(move->target, now_ + 2s);
      group.elect(move->target);
    }
  }

  std::vector<NodeId> nodes_{NodeId(1), NodeId(2), NodeId(3)};
  std::vector<Group> groups_;
  LinkHistory history_;
  Instant now_;
};

TEST_F(LeaderHour, ANodeThatFailsOnceAMinuteCausesAtMost15Changes) {
  for (const bool is_home : {true, false}) {
    has_home = is_home;
    for (const int outage : {1, 3, 10, 25}) {
      const auto changes = count_changes(
          [outage](int second) { return LinkHistory::Link{second % 60 < 60 - outage}; });
      EXPECT_GE(changes, 2U) << is_home << ' ' << outage;
      EXPECT_LE(changes, 15U) << is_home << ' ' << outage;
    }
  }
}

TEST_F(LeaderHour, JitterAroundADistanceLimitMovesALeaderAtMostOnce) {
  for (const Duration limit : {20ms, 105ms}) {
    other_round_trip = limit == 20ms ? 2ms : 70ms;
    for (const int phase : {5, 75}) {
      const auto jitter = [&](int second) {
        return LinkHistory::Link{true, limit + (second / phase % 2 == 0 ? -2ms : 2ms)};
      };
      EXPECT_EQ(count_changes(jitter), phase < LinkHistory::kDistanceWindow ? 0U : 1U);
    }
  }
}

}  // namespace
}  // namespace kvorum::node::leader_choice_test
