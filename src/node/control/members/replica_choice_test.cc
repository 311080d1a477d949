#include "node/control/members/replica_choice.h"

#include <gmock/gmock.h>

namespace kvorum::node::replica_choice_test {
namespace {

using testing::ElementsAre;
using Defect = ReplicaChoice::Defect;

constexpr PartitionId kOnly{1};

// A survivor that is one of five voters of the only partition, which is not placed.
Survey survivor(std::uint32_t node, std::uint64_t last, ReplicaHealth health) {
  Survey survey{NodeId(node), {}, {}, {}};
  survey.table.keyspaces.emplace_back().name = "main";
  survey.table.next_partition = kOnly.next();
  auto& group = survey.groups[kOnly];
  group.term = group.last_term = Term(1);
  group.last_index = group.commit = Index(last);
  group.votes = true;
  group.voters = {NodeId(1), NodeId(2), NodeId(3), NodeId(4), NodeId(5)};
  group.health = health;
  return survey;
}

ReplicaChoice::Decision decide(const std::vector<Survey>& surveys, bool salvage = false) {
  return ReplicaChoice::of(surveys, salvage).partitions.at(kOnly);
}

TEST(ReplicaChoiceTest, SoundReplicasNeedNoChoice) {
  EXPECT_TRUE(ReplicaChoice::of({survivor(1, 9, ReplicaHealth::kSound)}, false).partitions.empty());
}

TEST(ReplicaChoiceTest, ReplicasThatDifferNeedTheOperatorsChoice) {
  std::vector surveys{survivor(1, 9, ReplicaHealth::kDisputed),
                      survivor(2, 8, ReplicaHealth::kSound)};
  EXPECT_TRUE(decide(surveys).is_blocked());
  surveys[1].groups[kOnly].health = ReplicaHealth::kChosen;
  EXPECT_EQ(decide(surveys).source, NodeId(2));
}

TEST(ReplicaChoiceTest, ASoundReplicaMustReachTheBestLog) {
  std::vector surveys{survivor(1, 9, ReplicaHealth::kDamaged),
                      survivor(2, 4, ReplicaHealth::kSound)};
  surveys[0].groups[kOnly].first_index = Index(5);
  EXPECT_EQ(decide(surveys).source, NodeId(2));
  surveys[0].groups[kOnly].first_index = Index(6);
  EXPECT_TRUE(decide(surveys).is_blocked());
}

TEST(ReplicaChoiceTest, AnIncompleteReplicaOfAnUnplacedPartitionNeedsSalvaging) {
  std::vector surveys{survivor(6, 0, ReplicaHealth::kSound)};
  surveys[0].groups[kOnly].is_partial = true;
  EXPECT_TRUE(decide(surveys).is_blocked());
  EXPECT_EQ(decide(surveys, true).source, NodeId(6));
}

TEST(ReplicaChoiceTest, AnOutdatedReplicaIsDiscardedUnlessItIsSalvaged) {
  std::vector surveys{survivor(1, 9, ReplicaHealth::kSound)};
  auto& placement = surveys[0].table.keyspaces[0].placement;
  placement.number = 2;
  placement.wanted_n = 3;
  placement.replicas = {{NodeId(2), NodeId(3), NodeId(4)}};
  EXPECT_EQ(decide(surveys).defect, Defect::kOutdated);
  const auto choice = ReplicaChoice::of(surveys, false);
  EXPECT_THAT(RecoveryPlan::of(choice.without_discarded(surveys)).emptied, ElementsAre(kOnly));
  EXPECT_EQ(decide(surveys, true).source, NodeId(1));
}

TEST(ReplicaChoiceTest, AReplicaThatLacksEntriesCannotBeSalvaged) {
  EXPECT_TRUE(decide({survivor(1, 9, ReplicaHealth::kAbandoned)}, true).is_blocked());
}

TEST(ReplicaChoiceTest, DamageThatWasNotShownIsNotAccepted) {
  const auto shown = ReplicaChoice::of({survivor(1, 9, ReplicaHealth::kSound)}, true);
  const auto found = ReplicaChoice::of({survivor(1, 9, ReplicaHealth::kDamaged)}, true);
  EXPECT_FALSE(found.is_within(shown));
  EXPECT_TRUE(shown.is_within(found));
}

}  // namespace
}  // namespace kvorum::node::replica_choice_test
