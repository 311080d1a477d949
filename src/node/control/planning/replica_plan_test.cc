// Placement of several keyspaces, with moves that complete in one step.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <set>

#include "base/prng.h"
#include "model/cluster/peer_codec.h"
#include "model/keyspaces/partitions.h"
#include "node/control/members/member_plan.h"
#include "node/control/planning/placement_plan.h"
#include "node/control/planning/replica_moves.h"
#include "node/replication/ordered/group_directory.h"

namespace kvorum::node::replica_plan_test {
namespace {

using testing::Each;

class ReplicaPlanTest : public testing::Test {
 protected:
  static constexpr std::uint64_t kGiB = std::uint64_t{1} << 30;

  void add_nodes(int count, std::uint32_t zones = 0) {
    for (; count > 0; --count) {
      auto& member = table.members.members.emplace_back();
      member.id = view.up.emplace_back(static_cast<std::uint32_t>(view.up.size() + 1));
      member.state = MemberState::kActive;
      member.zone = zones == 0 ? "" : fmt::format("z{}", member.id.value() % zones);
    }
  }
  void place(int count, std::uint64_t bytes, std::uint32_t partitions = 1) {
    for (; count > 0; --count) {
      Keyspace keyspace;
      keyspace.partitions = partitions;
      keyspace = table.add(keyspace);
      for (const auto id : partitions_of(keyspace)) {
        view.sizes[id] = bytes;
      }
      ASSERT_TRUE(set_replicas(table, keyspace.id, 3, view));
    }
  }
  // Returns the number of replicas that are being copied.
  std::size_t report_completion() {
    std::set<NodeId> receivers;
    for (const auto& keyspace : table.keyspaces) {
      const auto& placement = keyspace.placement;
      for (const auto id : partitions_of(keyspace)) {
        auto& group = view.groups[id];
        group.leader = view.up.front();
        group.config.voters = placement.replicas[keyspace.ordinal(id)];
        group.config.placement = placement.number;
        for (const auto node : placement.holders(keyspace.ordinal(id), Residence::kArriving)) {
          EXPECT_TRUE(receivers.insert(node).second) << "two partitions at once";
        }
      }
      for (const auto node : view.up) {
        view.placement_reports[node].placement = table.keyspaces.front().placement.number;
        view.placement_reports[node].other_placements[keyspace.first_partition] = placement.number;
      }
    }
    return receivers.size();
  }
  std::size_t settle(const std::function<void()>& each_step = [] {}) {
    std::size_t copies = 0;
    for (int step = 0; step < 100 && is_changing(table); ++step) {
      each_step();
      copies += report_completion();
      advance_replica_moves(table, view);
    }
    EXPECT_FALSE(is_changing(table));
    return copies;
  }
  void repeat_alter() { ASSERT_TRUE(set_replicas(table, KeyspaceId(), 3, view)); }
  std::vector<std::uint64_t> loads() {
    std::vector<std::uint64_t> bytes(table.members.members.size());
    for (const auto& keyspace : table.keyspaces) {
      for (const auto id : partitions_of(keyspace)) {
        for (const auto node : keyspace.placement.holders(keyspace.ordinal(id))) {
          bytes.at(node.value() - 1) += view.sizes.at(id);
        }
      }
    }
    return bytes;
  }

  KeyspaceTable table;
  ClusterView view;
};

TEST_F(ReplicaPlanTest, NewKeyspacesAvoidALargeOne) {
  add_nodes(6);
  place(1, 5 * kGiB);
  place(5, kGiB);
  EXPECT_EQ(settle(), 0U);
  EXPECT_THAT(loads(), Each(5 * kGiB));
}

TEST_F(ReplicaPlanTest, EveryPartitionKeepsAReplicaInItsHomeZone) {
  add_nodes(5, 5);
  place(3, kGiB, 4);
  settle();
  table.keyspaces.front().leader_zones = {"gone", "z1", "z2"};
  repeat_alter();
  settle();
  const auto& sets = table.keyspaces.front().placement.replicas;
  EXPECT_THAT(sets, Each(testing::Contains(NodeId(1))));
  add_nodes(4, 5);
  settle([&] { EXPECT_THAT(sets, Each(testing::Contains(testing::AnyOf(NodeId(1), NodeId(6))))); });
}

TEST_F(ReplicaPlanTest, AHomeNodeThatIsDownDelaysNoReplica) {
  add_nodes(10, 5);
  place(1, kGiB, 12);
  settle();
  auto& keyspace = table.keyspaces.front();
  keyspace.leader_zones = {"z1"};
  std::erase(view.up, NodeId(6));
  auto before = keyspace.placement.replicas;
  keyspace.placement.nodes.clear();
  for (int step = 0; step < 100; ++step) {
    report_completion();
    advance_replica_moves(table, view);
  }
  EXPECT_NE(keyspace.placement.replicas, before);
  EXPECT_THAT(keyspace.placement.replicas,
              Each(testing::Contains(testing::AnyOf(NodeId(1), NodeId(6)))));
}

TEST_F(ReplicaPlanTest, AJoiningNodeGetsOnlyItsShare) {
  add_nodes(3);
  place(12, kGiB);
  settle();
  for (const std::size_t share : {9U, 7U, 6U}) {
    add_nodes(1);
    EXPECT_EQ(settle(), share);
  }
  EXPECT_THAT(loads(), Each(6 * kGiB));
  table.members.members.pop_back();
  EXPECT_LE(settle(), 8U);
  EXPECT_THAT(loads(), Each(testing::AnyOf(7 * kGiB, 8 * kGiB)));
}

TEST_F(ReplicaPlanTest, NodesThatJoinTogetherGetEqualShares) {
  add_nodes(3);
  place(12, kGiB);
  settle();
  add_nodes(3);
  EXPECT_EQ(settle(), 18U);
  EXPECT_THAT(loads(), Each(6 * kGiB));
}

TEST_F(ReplicaPlanTest, RebalancesGrownKeyspacesOnlyOnRequest) {
  add_nodes(6);
  place(12, 0);
  settle();
  for (const auto& keyspace : table.keyspaces) {
    view.sizes[keyspace.first_partition] = keyspace.placement.names(NodeId(1)) ? kGiB : 0;
  }
  place(1, 0);
  EXPECT_EQ(settle(), 0U);
  repeat_alter();
  EXPECT_EQ(settle(), 9U);
  EXPECT_THAT(loads(), Each(3 * kGiB));
  repeat_alter();
  EXPECT_EQ(settle(), 0U);
}

TEST_F(ReplicaPlanTest, PlansNoImpossibleMoves) {
  add_nodes(3);
  place(4, kGiB);
  settle();
  add_nodes(1);
  view.placement_reports[NodeId(4)].disk_room = 0;
  EXPECT_EQ(settle(), 0U);
  view.up.pop_back();
  EXPECT_FALSE(set_replicas(table, KeyspaceId(), 3, view));
}

TEST_F(ReplicaPlanTest, APartitionThatLostAReplicaKeepsTheOthers) {
  add_nodes(3);
  place(4, kGiB);
  settle();
  add_nodes(4);
  table.members.members.front().state = MemberState::kLost;
  report_completion();
  for (const auto& [id, sets] : plan_replicas(table, view).replicas) {
    EXPECT_THAT(sets.front(), testing::IsSupersetOf({NodeId(2), NodeId(3)}));
  }
}

TEST_F(ReplicaPlanTest, WaitsForAllSizes) {
  add_nodes(3);
  place(4, kGiB);
  settle();
  add_nodes(1);
  view.sizes.erase(PartitionId(1));
  report_completion();
  advance_replica_moves(table, view);
  EXPECT_EQ(report_completion(), 0U);
  view.sizes[PartitionId(1)] = kGiB;
  EXPECT_EQ(settle(), 3U);
}

TEST_F(ReplicaPlanTest, EndsAndKeepsZonesWhileSizesChange) {
  Prng random(1);
  add_nodes(4, 4);
  place(2, kGiB, 5);
  place(10, kGiB);
  for (int round = 0; round < 6; ++round) {
    add_nodes(1, 4);
    const auto resize = [&] {
      for (auto& [id, bytes] : view.sizes) {
        bytes = random.below(kGiB);
      }
    };
    EXPECT_GT(settle(resize), 0U);
    for (const auto& [id, group] : view.groups) {
      std::set<std::string> zones;
      for (const auto node : group.config.voters) {
        zones.insert(table.members.find(node)->zone);
      }
      EXPECT_EQ(zones.size(), 3U);
    }
  }
}

TEST_F(ReplicaPlanTest, TwoZonesBothGetAReplicaOfEachPartition) {
  add_nodes(6);
  for (auto& member : table.members.members) {
    member.zone = member.id <= NodeId(3) ? "east" : "west";
  }
  const auto in_both = Each(testing::AllOf(testing::Contains(testing::Le(NodeId(3))),
                                           testing::Contains(testing::Gt(NodeId(3)))));
  place(2, kGiB, 6);
  settle();
  for (const auto& keyspace : table.keyspaces) {
    EXPECT_THAT(keyspace.placement.replicas, in_both);
  }

  auto leaderless = parse_keyspace("carts", {"leaderless"}, 3).value();
  leaderless.place_on({NodeId(1), NodeId(2), NodeId(3)});
  for (const auto node : view.up) {
    view.reports[node].moves[leaderless.first_partition].placement = leaderless.placement.number;
  }
  advance_placement(leaderless, table.members, view);
  ASSERT_TRUE(leaderless.placement.is_moving());
  EXPECT_THAT(leaderless.placement.others, in_both);
}

TEST_F(ReplicaPlanTest, TwoZonesKeepTheReplicasOfAPartitionOnDifferentHosts) {
  add_nodes(8);
  for (auto& member : table.members.members) {
    member.zone = member.id <= NodeId(4) ? "east" : "west";
    member.address.host = fmt::format("host{}", (member.id.value() - 1) / 2);
  }
  place(2, kGiB, 6);
  settle();
  for (const auto& keyspace : table.keyspaces) {
    for (const auto& set : keyspace.placement.replicas) {
      std::set<std::string> hosts;
      for (const auto node : set) {
        hosts.insert(table.members.find(node)->address.host);
      }
      EXPECT_EQ(hosts.size(), 3U) << join_nodes(set);
    }
  }
}

TEST_F(ReplicaPlanTest, BalancesUnequalSizes) {
  Prng random(1);
  add_nodes(6);
  place(12, 0);
  for (int round = 0; round < 200; ++round) {
    std::uint64_t total = 0;
    for (auto& [id, bytes] : view.sizes) {
      total += bytes = random.below(kGiB);
    }
    repeat_alter();
    settle();
    EXPECT_LT(std::ranges::max(loads()) * 100 / total, 60U) << round;
  }
}

TEST(CompleteReplicas, IncludeALeavingHolderOnlyWhileItVotes) {
  const auto nodes = [](ByteView text) { return split_nodes(text).value(); };
  Placement placement;
  placement.phase = MovePhase::kCopy;
  const auto complete = [&](ByteView voters) {
    GroupReport report;
    report.config.voters = nodes(voters);
    return join_nodes(complete_replicas(placement, 0, &report));
  };
  placement.others = {nodes("1,2,3")};
  placement.replicas = {nodes("1,2,4")};
  EXPECT_EQ(complete("1,2,3"), "1,2,3");
  EXPECT_EQ(complete("1,2,4"), "1,2,4");

  // The move is cancelled before node 4 has the data.
  placement.others = {nodes("1,2,3,4")};
  placement.replicas = {nodes("1,2,3")};
  EXPECT_EQ(complete("1,2,3"), "1,2,3");
  EXPECT_EQ(join_nodes(complete_replicas(placement, 0, nullptr)), "1,2,3,4");
}

TEST(PlacementReportFormat, IsUnchangedWhileOnlyMainIsPlaced) {
  PlacementReport report;
  report.placement = report.key_room = report.disk_room = 7;
  EXPECT_EQ(encode_message(report).substr(1), Bytes("\7\1\7\7\0\0\0", 7));
  report.other_placements[PartitionId(2)] = 3;
  EXPECT_EQ(decode_message<PlacementReport>(encode_message(report)), report);
}

}  // namespace
}  // namespace kvorum::node::replica_plan_test
