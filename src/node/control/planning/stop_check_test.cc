#include "node/control/planning/stop_check.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "base/prng.h"
#include "health/assessment.h"
#include "model/cluster/meta.h"

namespace kvorum::node::stop_check_test {
namespace {

using status::Condition;
using status::StopVerdict;
using testing::HasSubstr;
using testing::StartsWith;

std::vector<NodeId> ids(ByteView text) { return split_nodes(text).value_or(std::vector<NodeId>()); }

// Nine healthy nodes, of which 5 to 9 vote in group 0.
class StopCheckTest : public testing::Test {
 protected:
  StopCheckTest() {
    view.self = NodeId(9);
    view.up = ids("1,2,3,4,5,6,7,8,9");
    for (const auto node : view.up) {
      table.members.members.push_back({node, {}, MemberState::kActive, node >= NodeId(5)});
      facts.conditions[node].links = view.up;
    }
    elect(kMetaPartition, table.members.voters());
  }

  NodeCondition& at(std::uint32_t node) { return facts.conditions[NodeId(node)]; }
  NodeCondition::Replica& replica(std::uint32_t node) { return at(node).replicas[PartitionId(1)]; }
  void elect(PartitionId id, const std::vector<NodeId>& voters) {
    for (const auto node : voters) {
      facts.conditions[node].replicas[id] = {voters.front(), Term(2)};
    }
    facts.conditions[voters.front()].replicas[id].voter_sets = {voters};
  }
  Keyspace& add(Core core, ByteView nodes = "1,2,3") {
    auto& keyspace = table.add(main_keyspace());
    keyspace.core = core;
    keyspace.placement.wanted_n = 3;
    keyspace.placement.replicas = {ids(nodes)};
    elect(keyspace.first_partition, ids(nodes));
    return keyspace;
  }
  std::string ask(ByteView nodes) {
    question.nodes = ids(nodes);
    const auto verdict = check_stop(facts, question);
    return verdict.kind == StopVerdict::Kind::kYes
               ? "yes"
               : fmt::format("{}: {}", verdict.kind == StopVerdict::Kind::kNo ? "no" : "unknown",
                             fmt::join(verdict.reasons, "; "));
  }

  KeyspaceTable table;
  ClusterView view;
  std::vector<Level> user_levels;
  StopSurvey facts{table, view, {}, {}, [this](const Keyspace&) { return user_levels; }};
  StopQuestion question;
};

TEST_F(StopCheckTest, EachGroupNeedsItsOwnMajority) {
  add(Core::kOrdered);
  EXPECT_EQ(ask("1,4,5,6"), "yes");
  EXPECT_THAT(ask("5,6,7"), StartsWith("no: the cluster's metadata: 3 of"));
  EXPECT_EQ(ask("1,2"),
            "no: partition 1 of keyspace 'main': 2 of nodes 1, 2 and 3 must remain for a majority, "
            "but node 1 would stop, node 2 would stop");
}

TEST_F(StopCheckTest, AnUnplacedGroupMayHaveOtherVotersThanGroupZero) {
  add(Core::kOrdered, "5,6,7").placement = {};
  EXPECT_THAT(ask("5,6"), StartsWith("no: partition 1"));
}

TEST_F(StopCheckTest, AnImpairedVoterDoesNotCountButMayStop) {
  add(Core::kOrdered);
  const auto expect = [&, healthy = view, conditions = facts.conditions](const std::string& why) {
    EXPECT_THAT(ask("1"), testing::AllOf(StartsWith("no"), HasSubstr("node 3 " + why)));
    EXPECT_EQ(ask("3"), "yes") << why;
    view = healthy;
    facts.conditions = conditions;
    facts.stalled.clear();
  };
  std::erase(view.up, NodeId(3));
  expect("is down");
  view.voteless = ids("3");
  expect("has no vote");
  at(3).replicas.clear();
  expect("has no vote");
  facts.stalled = ids("3");
  expect("has a stalled disk");
  facts.conditions.erase(NodeId(3));
  expect("does not answer");
  at(3).defect = Condition::kRefilling;
  expect("reports refilling");
  replica(3).defect = Condition::kCatchingUp;
  expect("reports catching-up");
  replica(3).term = Term(3);
  expect("does not follow the leader");
  std::erase(at(3).links, NodeId(2));
  expect("has no link to node 2");
  at(3).has_full_disk = true;
  expect("has a full disk");
  at(3).has_full_disk = question.ignores_full_disks = true;
  EXPECT_EQ(ask("1"), "yes");
}

TEST_F(StopCheckTest, EveryConfigurationOfAMoveCounts) {
  add(Core::kOrdered).placement.replicas = {ids("1,4,5")};
  EXPECT_EQ(ask("1"), "yes");
  for (const auto* nodes : {"2,3", "4,5", "2,4"}) {
    EXPECT_THAT(ask(nodes), StartsWith("no")) << nodes;
  }
}

TEST_F(StopCheckTest, BothHalvesOfAJointConfigurationCount) {
  add(Core::kOrdered);
  replica(4) = replica(2);
  EXPECT_EQ(ask("2,4"), "yes");
  replica(1).voter_sets.push_back(ids("1,2,4"));
  EXPECT_THAT(ask("2,4"), StartsWith("no"));
}

TEST_F(StopCheckTest, MissingKnowledgeIsNeverAYes) {
  add(Core::kOrdered);
  replica(1).voter_sets.clear();
  EXPECT_THAT(ask("3"), StartsWith("unknown: partition 1"));
  EXPECT_EQ(ask("4"), "yes");
  at(5).table_version = table.version + 1;
  EXPECT_THAT(ask("4"), StartsWith("unknown: node 5 knows a newer"));
  at(5).replicas[kMetaPartition].voter_sets.clear();
  EXPECT_THAT(ask("4"), StartsWith("unknown: the cluster's metadata"));
}

TEST_F(StopCheckTest, TheStrongestStoredLevelDecidesForALeaderlessKeyspace) {
  auto& keyspace = add(Core::kLeaderless);
  keyspace.level = *parse_level("w=3,r=3,sloppy");
  user_levels = {*parse_level("linearizable")};
  EXPECT_EQ(ask("1,2"), "yes");
  EXPECT_THAT(ask("1,2,3"), HasSubstr("for its data"));
  keyspace.level.reset();
  keyspace.r = 2;
  EXPECT_THAT(ask("1,2"), HasSubstr("for w=1 r=2"));
  EXPECT_EQ(ask("1"), "yes");
  user_levels = {*parse_level("w=3")};
  EXPECT_THAT(ask("1"), HasSubstr("for a user's level w=3"));
  keyspace.prefixes.set("secret", *parse_level("all"));
  EXPECT_THAT(ask("1"), HasSubstr("for a prefix policy's level all (KV.POLICY LIST shows its"));
  question.ignores_unavoidable = true;
  EXPECT_EQ(ask("1"), "yes");
  view.fenced = ids("2");
  EXPECT_THAT(ask("1"), HasSubstr("node 2 is fenced"));
}

TEST_F(StopCheckTest, ALeaderlessMoveNeedsBothSets) {
  auto& keyspace = add(Core::kLeaderless);
  keyspace.level = *parse_level("quorum");
  EXPECT_EQ(ask("1,4"), "yes");
  keyspace.placement.phase = MovePhase::kJoint;
  keyspace.placement.others = {ids("1,2,4")};
  EXPECT_THAT(ask("1,4"), StartsWith("no"));
}

TEST_F(StopCheckTest, TwoVotersAreNotUnavoidableIfAThirdIsWanted) {
  auto& keyspace = add(Core::kOrdered, "1,2");
  question.ignores_unavoidable = true;
  EXPECT_EQ(ask("1"), "yes");
  keyspace.placement.replicas = {ids("1,2,3")};
  EXPECT_THAT(ask("1"), StartsWith("no"));
}

TEST_F(StopCheckTest, AnOutageThatHasBegunIsUnavoidable) {
  add(Core::kOrdered);
  facts.stalled = ids("2,3");
  EXPECT_THAT(ask("2"), StartsWith("no"));
  question.ignores_unavoidable = true;
  EXPECT_EQ(ask("2"), "yes");
  EXPECT_THAT(ask("1"), StartsWith("no"));
  replica(1).voter_sets.clear();
  EXPECT_EQ(ask("1"), "yes");
  add(Core::kOrdered, "1,2,4");
  EXPECT_THAT(ask("1"), StartsWith("no: partition 2"));
  at(5).replicas[kMetaPartition].voter_sets.clear();
  EXPECT_THAT(ask("1"), StartsWith("unknown"));
}

TEST_F(StopCheckTest, AVoterWithoutALinkToTheLeaderCountsOnlyIfTheLeaderStops) {
  std::erase(at(5).links, NodeId(9));
  EXPECT_THAT(ask("6,7"), HasSubstr("node 9 has no link to node 5"));
  EXPECT_EQ(ask("5,6"), "yes");
}

TEST_F(StopCheckTest, AUsersLevelProtectsOnlyThatUsersKeyspaces) {
  add(Core::kLeaderless);
  const auto guarded = add(Core::kLeaderless, "2,3,4").first_partition;
  facts.user_levels = [guarded](const Keyspace& one) {
    return one.first_partition == guarded ? std::vector{*parse_level("all")} : std::vector<Level>();
  };
  EXPECT_EQ(ask("1"), "yes");
  EXPECT_THAT(ask("4"), HasSubstr("for a user's level all"));
}

TEST_F(StopCheckTest, StatusToleratesAFailureOnlyIfEveryNodeCanStop) {
  add(Core::kOrdered, "1,2,3,4,5");
  add(Core::kLeaderless, "3,4,5,6,7").level = *parse_level("quorum");
  const auto healthy = view;
  const auto conditions = facts.conditions;
  Prng random(1);
  const auto any = [&random] { return static_cast<std::uint32_t>(1 + random.below(9)); };
  const std::function<void(std::uint32_t)> faults[] = {
      [&](std::uint32_t node) { std::erase(view.up, NodeId(node)); },
      [&](std::uint32_t node) { facts.conditions.erase(NodeId(node)); },
      [&](std::uint32_t node) { view.voteless.emplace_back(node); },
      [&](std::uint32_t node) { view.fenced.emplace_back(node); },
      [&](std::uint32_t node) { facts.stalled.emplace_back(node); },
      [&](std::uint32_t node) { at(node).has_full_disk = true; },
      [&](std::uint32_t node) { at(node).defect = Condition::kNoLink; },
      [&](std::uint32_t node) { replica(node).defect = Condition::kCatchingUp; },
      [&](std::uint32_t node) { std::erase(at(node).links, NodeId(any())); },
      [&](std::uint32_t node) { std::erase(at(node).links, NodeId(any())); },
      [&](std::uint32_t node) {  // a move
        auto& wanted = table.keyspaces.front().placement.replicas.front();
        if (!has_node(wanted, NodeId(node))) {
          wanted[random.below(wanted.size())] = NodeId(node);
        }
      }};
  int tolerant = 0;
  int refused = 0;
  for (int round = 0; round < 500; ++round) {
    view = healthy;
    facts.conditions = conditions;
    facts.stalled.clear();
    table.keyspaces.front().placement.replicas = {ids("1,2,3,4,5")};
    for (auto count = random.below(7); count > 0; --count) {
      faults[random.below(std::size(faults))](any());
    }
    const bool tolerates = status::assess(facts_of(facts, false)).failures_tolerated > 0;
    tolerant += tolerates ? 1 : 0;
    for (int node = 1; node <= 9; ++node) {
      const auto answer = ask(std::to_string(node));
      refused += answer == "yes" ? 0 : 1;
      ASSERT_TRUE(!tolerates || answer == "yes") << "round " << round << ": " << answer;
    }
  }
  EXPECT_GT(tolerant, 50);
  EXPECT_GT(refused, 50);
}

TEST_F(StopCheckTest, TheReasonsAreLimited) {
  for (int node = 10; node < 40; ++node) {
    add(Core::kOrdered, fmt::format("1,2,{}", node));
  }
  EXPECT_THAT(ask("1"), testing::EndsWith("; and 14 more"));
}

}  // namespace
}  // namespace kvorum::node::stop_check_test
