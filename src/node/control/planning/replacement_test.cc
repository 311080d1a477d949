// Which node takes over from a member that is away, and what the status says if none can.
#include "node/control/planning/replacement.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "model/keyspaces/partitions.h"
#include "node/control/members/healing_notes.h"
#include "node/control/planning/replica_moves.h"
#include "node/control/planning/voter_plan.h"

namespace kvorum::node::replacement_test {
namespace {

using testing::Contains;
using testing::HasSubstr;

class ReplacementTest : public testing::Test {
 protected:
  // Node n is in zone n % zones. The last node of each set leads it.
  void start(std::uint32_t count, std::uint32_t zones, const std::vector<ByteView>& sets) {
    for (std::uint32_t id = 1; id <= count; ++id) {
      auto& member = table.members.members.emplace_back();
      member.id = view.up.emplace_back(id);
      member.zone = zones == 0 ? "" : fmt::format("z{}", id % zones);
      view.placement_reports[member.id] = {};
    }
    fill_voters(table.members, view);
    Keyspace keyspace;
    keyspace.partitions = static_cast<std::uint32_t>(sets.size());
    table.add(keyspace);
    for (const auto set : sets) {
      placement().replicas.push_back(split_nodes(set).value_or(std::vector<NodeId>()));
    }
    placement().number = 1;
    placement().wanted_n = static_cast<std::uint8_t>(placement().replicas.front().size());
    placement().nodes = view.up;
    view.health.replace_after = 600s;
    report_completion();
  }
  Placement& placement() { return table.keyspaces.front().placement; }
  void report_completion() {
    for (const auto id : partitions_of(table.keyspaces.front())) {
      auto& group = view.groups[id];
      group.config.voters = placement().replicas[table.keyspaces.front().ordinal(id)];
      group.config.placement = placement().number;
      group.leader = nodes_except(group.config.voters, view.health.silent).back();
    }
    for (auto& [node, report] : view.placement_reports) {
      report.placement = placement().number;
    }
  }
  void silence(std::uint32_t id) {
    view.health.silent.emplace_back(id);
    std::erase(view.up, NodeId(id));
    view.placement_reports.erase(NodeId(id));
  }
  void lose(std::uint32_t id) {
    silence(id);
    table.members.find(NodeId(id))->away = true;
  }
  void revive(std::uint32_t id) {
    std::erase(view.health.silent, NodeId(id));
    view.placement_reports[view.up.emplace_back(id)] = {};
  }
  // Returns the wanted nodes of all partitions.
  std::string step() {
    advance_replica_moves(table, view);
    std::string text;
    for (const auto& set : placement().replicas) {
      text += (text.empty() ? "" : " ") + join_nodes(set);
    }
    return text;
  }
  std::string settle() {
    for (int i = 0; i < 10; ++i) {
      step();
      report_completion();
    }
    EXPECT_FALSE(is_changing(table));
    return step();
  }
  void expect_no_move(const std::string& reason) {
    const auto before = placement().replicas;
    step();
    EXPECT_EQ(placement().replicas, before);
    EXPECT_FALSE(is_changing(table));
    EXPECT_THAT(describe_healing(table, view), Contains(HasSubstr(reason)));
  }

  KeyspaceTable table;
  ClusterView view;
};

TEST_F(ReplacementTest, OnlyTheAbsentMembersReplicasMoveOneAtATime) {
  start(4, 0, {"1,2,3", "1,2,3"});
  lose(1);
  EXPECT_EQ(step(), "2,3,4 1,2,3");
  EXPECT_EQ(step(), "2,3,4 1,2,3");
  EXPECT_EQ(settle(), "2,3,4 2,3,4");
}

TEST_F(ReplacementTest, NothingMovesBackUntilReplicasIsRepeated) {
  start(4, 0, {"2,3,4", "2,3,4"});
  table.members.find(NodeId(1))->away = true;
  ASSERT_TRUE(set_replicas(table, KeyspaceId(), 3, view));
  expect_no_move("node 1 is back");
  set_away(table, NodeId(1), false);
  EXPECT_EQ(settle(), "2,3,4 2,3,4");
  ASSERT_TRUE(set_replicas(table, KeyspaceId(), 3, view));
  EXPECT_THAT(settle(), HasSubstr("1"));
}

TEST_F(ReplacementTest, StatusSaysWhyNothingMoves) {
  start(4, 0, {"1,2,3"});
  silence(1);
  expect_no_move("has 2 of 3 live replicas. Healing begins once node 1 has been silent for 10m");
  view.health.too_many_silent = true;
  expect_no_move("over a third");
  table.members.find(NodeId(1))->away = true;
  view.health.replace_after = 0s;
  expect_no_move("replace-replicas-after is 0");
  view.health.replace_after = 600s;
  view.placement_reports[NodeId(4)].disk_room = 0;
  expect_no_move("node 4 has too little disk space");
  view.placement_reports[NodeId(4)] = {};
  view.health.just_returned = {NodeId(4)};
  expect_no_move("node 4 has only just returned");
  view.health.just_returned.clear();
  silence(2);
  expect_no_move("no leader with a majority");
  revive(1);
  revive(2);
  expect_no_move("node 1 is back");
}

TEST_F(ReplacementTest, LostZoneDoesNotWeakenTheZoneRule) {
  start(6, 3, {"1,2,3"});
  lose(1);
  lose(4);
  expect_no_move("node 4 is away");
  revive(4);
  expect_no_move("node 4 is away");
}

TEST_F(ReplacementTest, StatusNamesTheZoneRule) {
  start(4, 3, {"1,2,3"});
  lose(2);
  expect_no_move("a zone may hold only 1 of 3");
}

TEST_F(ReplacementTest, StatusAnnouncesNoHealingWithoutASpareNode) {
  start(3, 0, {"1,2,3"});
  silence(1);
  expect_no_move("has been silent for 10m, but at present there is no spare node");
}

TEST_F(ReplacementTest, StatusPredictsTheZoneRule) {
  start(4, 3, {"1,2,3"});
  silence(2);
  for (const std::string kind : {"replicas", "voters"}) {
    expect_no_move(kind +
                   ". Healing would begin once node 2 has been silent for 10m, but at present "
                   "no spare node fits, because a zone may hold only 1 of 3");
  }
}

TEST_F(ReplacementTest, StatusPredictsThatALostZoneDoesNotHeal) {
  start(6, 3, {"1,2,3"});
  silence(1);
  expect_no_move("live replicas. Healing begins once node 1");
  silence(4);
  expect_no_move("but at present no spare node that fits can take over: node 4 is silent");
}

TEST_F(ReplacementTest, AnyZoneThatFitsTakesOver) {
  start(4, 4, {"1,2,3"});
  lose(1);
  EXPECT_EQ(step(), "2,3,4");
}

TEST_F(ReplacementTest, HomeZoneKeepsItsReplica) {
  start(8, 4, {"1,2,3"});
  table.keyspaces.front().leader_zones = {"z1"};
  lose(1);
  EXPECT_EQ(step(), "2,3,5");
}

TEST_F(ReplacementTest, HomeZoneRegainsAReplicaWhenItsMarkIsCleared) {
  start(4, 4, {"1,2,3"});
  table.keyspaces.front().leader_zones = {"z1"};
  lose(1);
  EXPECT_EQ(settle(), "2,3,4");
  revive(1);
  set_away(table, NodeId(1), true);
  EXPECT_EQ(settle(), "2,3,4");
  set_away(table, NodeId(1), false);
  EXPECT_THAT(settle(), HasSubstr("1"));
}

TEST_F(ReplacementTest, NothingMovesBackToAHomeZoneThatKeptItsReplicas) {
  start(5, 4, {"1,2,3", "1,2,3"});
  table.keyspaces.front().leader_zones = {"z1"};
  lose(1);
  EXPECT_EQ(settle(), "2,3,5 2,3,5");
  revive(1);
  set_away(table, NodeId(1), false);
  EXPECT_EQ(settle(), "2,3,5 2,3,5");
}

TEST_F(ReplacementTest, DeadReceiverIsReplacedToo) {
  start(5, 0, {"1,2,3"});
  lose(1);
  EXPECT_EQ(step(), "2,3,4");
  lose(4);
  EXPECT_EQ(step(), "2,3,5");
}

TEST_F(ReplacementTest, MoveWithoutAMajorityFreesItsReceiver) {
  start(6, 3, {"1,2,3", "1,5,6"});
  lose(1);
  EXPECT_EQ(step(), "2,3,4 1,5,6");
  silence(2);
  EXPECT_EQ(step(), "2,3,4 4,5,6");
}

TEST_F(ReplacementTest, ReceiverNeedsALinkToTheLeader) {
  start(6, 0, {"1,2,3"});
  lose(1);
  view.health.broken_links.emplace(NodeId(3), NodeId(4));
  EXPECT_EQ(step(), "2,3,5");
  view.health.broken_links.emplace(NodeId(3), NodeId(5));
  EXPECT_EQ(step(), "2,3,5");
  view.health.long_broken_links = view.health.broken_links;
  EXPECT_EQ(step(), "2,3,6");
}

TEST_F(ReplacementTest, ReplicasCanChangeWithoutAnAbsentMember) {
  start(5, 0, {"1,2,3"});
  lose(1);
  settle();
  EXPECT_FALSE(set_replicas(table, KeyspaceId(), 5, view));
  ASSERT_TRUE(set_replicas(table, KeyspaceId(), 4, view));
  EXPECT_EQ(settle(), "2,3,4,5");
  lose(4);
  ASSERT_TRUE(set_replicas(table, KeyspaceId(), 3, view));
  EXPECT_EQ(settle(), "2,3,5");
}

TEST_F(ReplacementTest, VotesMoveWithinTheZoneRule) {
  start(9, 3, {"1,2,3"});
  for (const std::uint32_t id : {1, 4, 7}) {
    lose(id);
  }
  for (int i = 0; i < 2; ++i) {
    replace_absent_voter(table, view);
    EXPECT_EQ(join_nodes(table.members.voters()), "2,3,4,5,6");
  }
}

}  // namespace
}  // namespace kvorum::node::replacement_test
