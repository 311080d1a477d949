#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "node/control/members/member_plan.h"
#include "node/control/members/recovery_plan.h"
#include "node/control/planning/placement_plan.h"
#include "node/control/planning/replica_plan.h"

namespace kvorum::node {
namespace {

std::vector<NodeId> node_ids(ByteView text) {
  return split_nodes(text).value_or(std::vector<NodeId>());
}

NodeAddress address_of(std::uint32_t id) { return {"host" + std::to_string(id), 7001, 8001}; }

// A table of founders that are all up and answer every placement at once.
struct PlanTest : testing::Test {
  void found(ByteView founders, const std::vector<ByteView>& words = {"leaderless"}) {
    options.self = view.self = NodeId(1);
    options.members = view.up = view.replicas = node_ids(founders);
    for (const auto node : options.members) {
      options.addresses[node] = address_of(node.value());
    }
    table.add(*parse_keyspace("fast", words, options.members.size()));
    store_founders(table, Membership(options));
    table.members.version = 1;
    view.configurations = {table.members.voters()};
    view.groups_settled = true;
  }
  Keyspace& fast() { return table.keyspaces.front(); }
  void report(std::uint64_t copied = Keyspace::kMaxPartitions) {
    for (const auto node : view.up) {
      view.reports[node] = {
          true, view.up, {{fast().first_partition, {fast().placement.number, copied}}}};
    }
  }
  MovePhase step() {
    report();
    advance_members(table, view, false);
    advance_placement(fast(), table.members, view);
    EXPECT_EQ(decode_keyspaces(encode(table)), table);
    return fast().placement.phase;
  }
  void join(std::uint32_t id) {
    ASSERT_EQ(add_member(table, {address_of(id)}, view), NodeId(id));
    view.up.emplace_back(id);
    view.replicas.emplace_back(id);
  }
  void finish_move() {
    while (step() != MovePhase::kStable) {
    }
  }
  std::string refusal(std::uint32_t id, bool force = false) const {
    auto copy = table;
    const auto removed = remove_member(copy, {NodeId(id), force}, view);
    return removed ? "" : removed.error().detail;
  }

  Options options;
  KeyspaceTable table;
  ClusterView view;
};

TEST_F(PlanTest, AJoinMovesOnlyWhatTheNewNodeGets) {
  found("1,2,3");
  const auto before = fast().placement.replicas;
  join(4);
  finish_move();
  std::map<NodeId, int> held;
  for (std::size_t i = 0; i < before.size(); ++i) {
    for (const auto node : fast().placement.replicas[i]) {
      ++held[node];
      EXPECT_TRUE(node == NodeId(4) || has_node(before[i], node));
    }
  }
  EXPECT_EQ(held, (std::map<NodeId, int>{
                      {NodeId(1), 9}, {NodeId(2), 9}, {NodeId(3), 9}, {NodeId(4), 9}}));
  EXPECT_FALSE(is_changing(table));
}

TEST_F(PlanTest, APhaseEndsOnlyWhenAllNodesKnowItAndHaveCopied) {
  found("1,2,3");
  join(4);
  for (const auto phase : {MovePhase::kCopy, MovePhase::kJoint, MovePhase::kSync,
                           MovePhase::kSwitch, MovePhase::kDrain}) {
    ASSERT_EQ(step(), phase);
    const auto waiting = fast();
    advance_placement(fast(), table.members, view);  // the reports are of the phase before
    report(8);
    advance_placement(fast(), table.members, view);
    EXPECT_EQ(fast(), waiting);
  }
  EXPECT_EQ(step(), MovePhase::kStable);
}

TEST_F(PlanTest, DataStaysWithItsOwnerIfTheNewOneIsLost) {
  found("1,2,3", {"leaderless", "n=1"});
  const auto before = fast().placement.replicas;
  join(4);
  while (step() != MovePhase::kSync) {
  }
  std::erase(view.up, NodeId(4));
  ASSERT_TRUE(remove_member(table, {NodeId(4), true}, view));
  finish_move();
  EXPECT_EQ(fast().placement.replicas, before);
}

TEST_F(PlanTest, DataReturnsToItsOldOwnerIfTheNewOneIsLostAfterTheSwitch) {
  found("1,2,3", {"leaderless", "n=1"});
  const auto before = fast().placement.replicas;
  join(4);
  while (step() != MovePhase::kDrain) {
  }
  std::erase(view.up, NodeId(4));
  ASSERT_TRUE(remove_member(table, {NodeId(4), true}, view));
  finish_move();
  EXPECT_EQ(fast().placement.replicas, before);
}

TEST_F(PlanTest, AnAbandonedMoveKeepsTheNewReplicasIfAllOldOnesAreLost) {
  found("1,2,3", {"leaderless", "n=1"});
  join(4);
  while (step() != MovePhase::kSync) {
  }
  // One partition moves from lost node 2 to node 4, and one from node 1 to node 2.
  auto& placement = fast().placement;
  placement.replicas[0] = placement.others[1] = node_ids("2");
  placement.others[0] = node_ids("4");
  placement.replicas[1] = node_ids("1");
  std::erase(view.up, NodeId(2));
  keep_survivors(table.members, view.up, view);

  ASSERT_EQ(step(), MovePhase::kSwitch);
  EXPECT_EQ(fast().placement.replicas[0], node_ids("4"));
  EXPECT_EQ(fast().placement.replicas[1], node_ids("1"));
}

TEST_F(PlanTest, FoundersAreNotAddedToAStoredList) {
  found("1,2,3");
  const auto stored = table;
  store_founders(table, Membership(options));
  EXPECT_EQ(table, stored);
}

TEST(RecoveryPlanDecoding, RefusesPlansThatRaftCannotApply) {
  const auto decodes = [](std::uint64_t term, ByteView survivors) {
    const RecoveryPlan plan{Term(term), node_ids(survivors), {}, {}};
    return RecoveryPlan::decode(plan.encode()).has_value();
  };
  EXPECT_TRUE(decodes(5, "1,2"));
  EXPECT_FALSE(decodes(5, "1,2,2"));
  EXPECT_FALSE(decodes(5, "2,1"));
  EXPECT_FALSE(decodes(0, "1,2"));
  EXPECT_FALSE(decodes(UINT64_MAX, "1,2"));
}

TEST_F(PlanTest, ReplicasFollowTheSizeOfASmallCluster) {
  found("1");
  for (const std::uint32_t id : {2, 3, 4}) {
    join(id);
    finish_move();
    EXPECT_EQ(fast().n, std::min(id, 3U));
  }
}

TEST_F(PlanTest, AJoinerVotesOnceAMajorityReachesIt) {
  found("1,2,3");
  join(4);
  report();
  view.reports[NodeId(2)].links = view.reports[NodeId(3)].links = node_ids("1,2,3");
  advance_members(table, view, false);
  EXPECT_EQ(table.members.voters(), node_ids("1,2,3"));
  view.reports[NodeId(2)].links = view.up;
  advance_members(table, view, false);
  EXPECT_EQ(table.members.voters(), node_ids("1,2,3,4"));
}

TEST_F(PlanTest, ALearnerTakesTheVoteOfALeavingNode) {
  found("1,2,3,4,5,6,7");
  std::erase(view.up, NodeId(6));
  ASSERT_TRUE(remove_member(table, {NodeId(2), false}, view));
  EXPECT_EQ(table.members.voters(), node_ids("1,3,4,5,7"));
}

TEST_F(PlanTest, TheVoteOfALeavingNodeStaysInItsZone) {
  found("1,2,3,4,5,6,7");
  for (auto& member : table.members.members) {
    member.zone = std::string(1, "cab"[member.id.value() % 3]);
  }
  ASSERT_TRUE(remove_member(table, {NodeId(4), false}, view));
  EXPECT_EQ(table.members.voters(), node_ids("1,2,3,5,7"));
}

TEST_F(PlanTest, OneChangeAtATimeButForNodesThatAreDown) {
  found("1,2,3,4,5");
  join(6);
  EXPECT_EQ(add_member(table, {address_of(7)}, view).error().code, ErrorCode::kBusy);
  EXPECT_EQ(refusal(2),
            "one change at a time: node 6 at host6:7001 is still joining; wait for it, or run "
            "`kvorum members remove 6`");
  EXPECT_EQ(refusal(6), "");
  std::erase(view.up, NodeId(2));
  EXPECT_EQ(refusal(2, true), "");
}

TEST_F(PlanTest, ADownNodeNeedsNoForceOnlyWhileFastIsKnownToBeUnused) {
  using enum KeyspaceUse::State;
  found("1,2,3");
  std::erase(view.up, NodeId(3));
  for (const auto state : {kUnknown, kUnused, kUsed}) {
    fast().use.state = state;
    EXPECT_EQ(refusal(3).empty(), state == kUnused) << refusal(3);
  }
}

TEST_F(PlanTest, ALeavingNodeThatGoesDownIsLostOnlyIfItsRemovalWasForced) {
  for (const bool force : {false, true}) {
    table = {};
    found("1,2,3,4");
    ASSERT_TRUE(remove_member(table, {NodeId(2), force}, view));
    advance_members(table, view, false);
    EXPECT_EQ(table.members.find(NodeId(2))->state, MemberState::kLeaving);
    std::erase(view.up, NodeId(2));
    advance_members(table, view, false);
    EXPECT_EQ(table.members.is_removed(NodeId(2)), force);
  }
}

TEST_F(PlanTest, ASilentMemberDoesNotCountForTheMajority) {
  found("1,2,3");
  view.health.silent = node_ids("3");
  EXPECT_TRUE(refusal(2).starts_with("removing node 2 needs a majority"));
}

TEST_F(PlanTest, TheRemainingVotersNeedALinkedMajority) {
  found("1,2,3");
  view.health.broken_links.emplace(NodeId(2), NodeId(3));
  EXPECT_TRUE(refusal(1).starts_with("without node 1, broken links would leave nodes 2 and 3"));
  EXPECT_EQ(refusal(1, true), "");
  EXPECT_EQ(refusal(2), "");
  EXPECT_EQ(refusal(3), "");
}

TEST_F(PlanTest, ThePlannedReplicasOfAPartitionNeedALinkedMajority) {
  found("1,2,3,4,5,6", {"ordered", "partitions=1"});
  auto& placement = fast().placement;
  placement.number = placement.complete = 1;
  placement.wanted_n = 3;
  placement.replicas = {node_ids("1,2,3")};
  placement.nodes = view.up;
  view.health.broken_links.emplace(NodeId(2), NodeId(3));
  EXPECT_EQ(refusal(1), "");  // any new replica links them
  for (const auto other : node_ids("4,5,6")) {
    view.health.broken_links.emplace(NodeId(2), other);
    view.health.broken_links.emplace(NodeId(3), other);
  }
  EXPECT_TRUE(refusal(1).starts_with("without node 1, broken links would leave partition"))
      << refusal(1);
  EXPECT_EQ(refusal(1, true), "");
  EXPECT_EQ(refusal(2), "");
}

TEST_F(PlanTest, EveryNodeThatLeavesAPartitionIsRecorded) {
  found("1,2,3,4,5");
  const auto before = fast().placement.replicas;
  ASSERT_TRUE(remove_member(table, {NodeId(5)}, view));
  finish_move();
  for (std::size_t i = 0; i < before.size(); ++i) {
    EXPECT_EQ(fast().placement.former_in(i), nodes_except(before[i], fast().placement.replicas[i]));
  }
}

TEST_F(PlanTest, BrokenLinksDoNotKeepAnIsolatedOrDeadNode) {
  found("1,2,3,4,5");
  for (const auto other : node_ids("1,2,3,4")) {
    view.health.broken_links.emplace(other, NodeId(5));
  }
  view.health.broken_links.emplace(NodeId(1), NodeId(2));
  EXPECT_EQ(refusal(5), "");
  std::erase(view.up, NodeId(5));
  view.fenced = node_ids("5");
  EXPECT_EQ(refusal(5), "");
}

TEST_F(PlanTest, ANodeThatHoldsNothingStaysOnlyIfItHasCaughtUp) {
  found("1,2,3");
  join(4);
  ASSERT_TRUE(remove_member(table, {NodeId(4)}, view));
  EXPECT_FALSE(cancel_removal(table, NodeId(4), view));
  report();
  EXPECT_TRUE(cancel_removal(table, NodeId(4), view));
}

TEST_F(PlanTest, CancellingOneOfSeveralRemovalsNeedsItsNode) {
  found("1,2,3,4,5");
  ASSERT_TRUE(remove_member(table, {NodeId(4)}, view));
  std::erase(view.up, NodeId(3));
  ASSERT_TRUE(remove_member(table, {NodeId(3), true}, view));
  EXPECT_FALSE(cancel_removal(table, NodeId(), view));
  ASSERT_TRUE(cancel_removal(table, NodeId(4), view));
  EXPECT_EQ(cancel_removal(table, NodeId(), view).error().code, ErrorCode::kRefused);
}

TEST_F(PlanTest, ALevelThatNeedsTheNodeKeepsIt) {
  found("1,2,3", {"leaderless", "w=3"});
  EXPECT_EQ(refusal(3), "keyspace 'fast' has w=3 r=1, and only 2 would be left: add a node first");
}

TEST_F(PlanTest, APolicyThatNeedsTheNodeKeepsIt) {
  found("1,2,3");
  fast().level = *parse_level("r=3");
  EXPECT_TRUE(refusal(3).starts_with("keyspace 'fast' has a policy with the level r=3, and"));
  fast().level = *parse_level("all");
  fast().prefixes.set("lock:", *parse_level("w=3"));
  EXPECT_TRUE(refusal(3).starts_with("keyspace 'fast' has a policy with the level w=3, and"));
  fast().prefixes.set("lock:", *parse_level("w=2"));
  EXPECT_TRUE(remove_member(table, {NodeId(3), false}, view));
}

TEST_F(PlanTest, AnOrderedPolicyThatNeedsTheMajorityKeepsTheNode) {
  found("1,2,3,4");
  auto& ordered = table.add(main_keyspace());
  ordered.prefixes.set("lock:", *parse_level("w=3"));
  EXPECT_TRUE(refusal(4).starts_with("keyspace 'main' has a policy with the level w=3, and"));
  ordered.prefixes.set("lock:", *parse_level("w=2"));
  EXPECT_EQ(refusal(4), "");
}

TEST_F(PlanTest, OneOfTwoCannotBeRemovedWhileItIsDown) {
  found("1,2");
  std::erase(view.up, NodeId(2));
  EXPECT_TRUE(refusal(2, true).starts_with("removing node 2 needs a majority"));
}

TEST_F(PlanTest, AnAddressIdentifiesAMemberThatIsDownAndIdsAreNotReused) {
  found("1,2,3");
  EXPECT_EQ(add_member(table, {address_of(3)}, view).error().code, ErrorCode::kBusy);
  std::erase(view.up, NodeId(3));
  EXPECT_EQ(add_member(table, {address_of(3)}, view), NodeId(3));
  ASSERT_TRUE(remove_member(table, {NodeId(3), true}, view));
  EXPECT_FALSE(add_member(table, {address_of(9), NodeId(3)}, view));
  EXPECT_EQ(add_member(table, {address_of(3)}, view), NodeId(4));
}

TEST_F(PlanTest, EachGroupWithoutAMajorityContinuesFromItsBestLog) {
  found("1,2,3,4,5");
  const auto group = [](int term, int index, ByteView voters) {
    return Survey::Group{Term(9), Term(term), Index(index), Index(), true, false, node_ids(voters)};
  };
  const std::vector<Survey> surveys{{NodeId(1),
                                     node_ids("2"),
                                     table,
                                     {{PartitionId(0), group(2, 50, "1,2,3,4,5")},
                                      {PartitionId(1), group(2, 7, "1,2,3,4,5")},
                                      {PartitionId(2), group(1, 1, "1,2,3")}}},
                                    {NodeId(2),
                                     node_ids("1"),
                                     table,
                                     {{PartitionId(0), group(3, 40, "1,2,3,4,5")},
                                      {PartitionId(1), group(2, 6, "1,2,3,4,5")},
                                      {PartitionId(2), group(1, 1, "1,2,3")}}}};
  const auto plan = RecoveryPlan::of(surveys);
  EXPECT_EQ(plan, (RecoveryPlan{Term(10),
                                node_ids("1,2"),
                                node_ids("3,4,5"),
                                {{PartitionId(0), NodeId(2)}, {PartitionId(1), NodeId(1)}},
                                NodeId(1),
                                table.next_partition}));
  EXPECT_EQ(RecoveryPlan::decode(plan.encode()), plan);
  EXPECT_EQ(Survey::decode(surveys[0].encode()), surveys[0]);
}

TEST_F(PlanTest, APlacedGroupKeepsTheEmptyVoterThatItsMajorityNeeds) {
  found("1,2,3,4,5", {"ordered"});
  const auto id = table.keyspaces.front().first_partition;
  const auto survey = [&](std::uint32_t node, int index, ByteView voters) {
    const Survey::Group group{
        Term(2), Term(index > 0 ? 2 : 0), Index(index), Index(), true, false, node_ids(voters), 1};
    return Survey{NodeId(node), {}, table, {{id, group}}};
  };
  const auto plan = RecoveryPlan::of({survey(1, 0, "1,2,3,4,5"), survey(5, 7, "1,4,5")});
  EXPECT_FALSE(plan.heirs.contains(id));
  EXPECT_EQ(plan.holders.at(id), node_ids("1,5"));
}

TEST_F(PlanTest, ARecoveryDoesNotReleaseTheReceiverOfAMoveThatContinues) {
  found("1,2,3,4,5", {"ordered"});
  const auto id = table.keyspaces.front().first_partition;
  auto wanted = node_ids("1,4,5");
  auto earlier = node_ids("1,3,4");
  const auto receiver_after = [&](ByteView survivors, std::map<PartitionId, NodeId> heirs) {
    auto keyspace = table.keyspaces.front();
    auto& placement = keyspace.placement;
    placement.number = 2;
    placement.phase = MovePhase::kCopy;
    placement.wanted_n = 3;
    placement.replicas.assign(keyspace.partitions, wanted);
    placement.others.assign(keyspace.partitions, earlier);
    RecoveryPlan plan;
    plan.survivors = node_ids(survivors);
    plan.heirs = std::move(heirs);
    plan.holders[id] = node_ids("1,4");
    recover_placement(keyspace, plan);
    EXPECT_EQ(placement.replicas.front(), node_ids("1,4"));
    return placement.residence(0, NodeId(5));
  };
  EXPECT_EQ(receiver_after("1,4,5", {}), Residence::kLeaving);
  EXPECT_EQ(receiver_after("1,4,5", {{id, NodeId(1)}}), Residence::kNone);
  EXPECT_EQ(receiver_after("1,4", {}), Residence::kNone);
  // The group's leader may not know yet that the move was reversed.
  std::swap(wanted, earlier);
  EXPECT_EQ(receiver_after("1,4,5", {}), Residence::kLeaving);
}

}  // namespace
}  // namespace kvorum::node
