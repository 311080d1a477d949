#include "health/availability.h"

#include <gmock/gmock.h>

namespace kvorum::status::availability_test {
namespace {

using testing::ElementsAre;

// Five voters. Node 1 leads and observes.
class AvailabilityTest : public testing::Test {
 protected:
  AvailabilityTest() {
    const auto all = split_nodes("1,2,3,4,5").value();
    for (const auto id : all) {
      auto& node = facts.nodes.emplace_back();
      node.id = id;
      node.is_connected = node.answers = true;
      node.peers = all;
    }
    facts.metadata = {all, {QuorumRule::majority_of(all)}, NodeId(1)};
  }

  void cut(std::uint32_t from, std::uint32_t to) {
    std::erase(facts.nodes.at(from - 1).peers, NodeId(to));
  }
  PartitionState state() const { return Availability(facts).partitions().front(); }

  HealthFacts facts;
};

TEST_F(AvailabilityTest, AReplicaIsMissingOnlyIfItsLeaderCannotReachIt) {
  cut(4, 5);
  EXPECT_FALSE(state().is_under_replicated);
  cut(3, 1);
  EXPECT_TRUE(state().is_available());
  EXPECT_TRUE(state().is_under_replicated);
  EXPECT_THAT(state().unreached, ElementsAre(NodeId(3)));
  EXPECT_EQ(state().failures_tolerated, 1U);
}

TEST_F(AvailabilityTest, ANodeThatOnlyOthersReachIsNeitherMissingNorReliedOn) {
  facts.metadata.leader = NodeId(2);
  facts.nodes[4].is_connected = facts.nodes[4].answers = false;
  cut(1, 5);
  EXPECT_FALSE(state().is_under_replicated);
  EXPECT_EQ(state().failures_tolerated, 1U);
}

TEST_F(AvailabilityTest, TheVotersAfterAMoveMustTolerateTheFailureToo) {
  facts.metadata.holders = split_nodes("1,2,3").value();
  facts.metadata.quorums = {QuorumRule::majority_of(facts.metadata.holders)};
  facts.metadata.wanted_voters = split_nodes("1,2,4").value();
  EXPECT_EQ(state().failures_tolerated, 1U);
  facts.nodes[3].summary.alarms = {Condition::kDiskFull};
  EXPECT_TRUE(state().is_available());
  EXPECT_EQ(state().failures_tolerated, 0U);
}

TEST(ConditionWords, AreThoseOfTheReleases) {
  constexpr ByteView kAll =
      "unknown+ready+not-formed+joining+leaving+no-leader+no-quorum+no-vote+no-link+catching-up+"
      "quarantined+diverged+integrity+disk-full+disk-stalled+disk-lost+above-budget+clock-skew+"
      "refilling+in-doubt";
  EXPECT_EQ(to_string(parse_alarms(kAll)), kAll);
  EXPECT_EQ(to_string(Alarms()), "none");
  EXPECT_THAT(parse_alarms("none"), ElementsAre());
  EXPECT_THAT(parse_alarms("on-fire+disk-full"),
              ElementsAre(Condition::kUnknown, Condition::kDiskFull));
}

}  // namespace
}  // namespace kvorum::status::availability_test
