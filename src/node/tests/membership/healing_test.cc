// A cluster replaces the replicas and votes of members that stay silent.
#include "node/base/version.h"
#include "node/control/planning/replacement.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::healing_test {
namespace {

using testing::HasSubstr;

class HealingTest : public PlacementFixture {
 protected:
  static constexpr Duration kLimit = 4s;

  void start_healing(std::uint32_t count) {
    start(count);
    place();
    increment_to(1);
    ASSERT_EQ(set_limit("4s"), "OK");
  }
  std::string set_limit(const std::string& value) {
    return cluster->ask(any(), "CONFIG SET replace-replicas-after " + value);
  }
  std::string limit() { return cluster->ask(any(), "CONFIG GET replace-replicas-after"); }
  std::string away() { return join_nodes(away_members(table().members)); }
  bool becomes_away(const std::string& ids, Duration within = 20s) {
    return cluster->run_until([&] { return cluster->turns() % 16 == 0 && away() == ids; }, within);
  }
  bool holds_replicas(std::uint32_t id) {
    return table().keyspaces.front().placement.names(NodeId(id));
  }
  std::string voters(std::uint32_t partition) {
    return join_nodes(group(holders(partition).front(), partition)->config().voters);
  }
};

TEST_F(HealingTest, NewClusterHealsAfterTenMinutes) {
  start(3);
  for (const auto* bad : {"10", "-1m", "500ms", "soon"}) {
    EXPECT_THAT(set_limit(bad), HasSubstr("such as 10m")) << bad;
  }
  EXPECT_THAT(limit(), HasSubstr("\"10m\""));
  EXPECT_EQ(set_limit("0"), "OK");
  restart_all();
  EXPECT_THAT(limit(), HasSubstr("\"0\""));
}

TEST_F(HealingTest, DeadNodeIsReplacedWithoutEverAddingAVoter) {
  start_healing(6);
  cluster->crash(2);
  cluster->run_for(2s);
  EXPECT_THAT(cluster->ask(1, "KV.STATUS"), HasSubstr("keyspace 'main' is endangered"));
  EXPECT_THAT(cluster->ask(1, "INFO topology"), HasSubstr("live_replicas=2,wanted_replicas=3"));
  const auto has_extra_voter = [this] {
    for (std::uint32_t id = 0; id <= kPartitions; ++id) {
      if (group(holders(id).front(), id)->config().voters.size() > (id == 0 ? 5U : 3U)) {
        return true;
      }
    }
    return false;
  };
  EXPECT_FALSE(cluster->run_until(has_extra_voter, 2 * kLimit));
  expect_replicas(3);
  EXPECT_EQ(voters(0), "1,3,4,5,6");
  EXPECT_EQ(voters(kPartitions + 1), "1,3,4,5,6");
  EXPECT_THAT(cluster->ask(1, "KV.MEMBERS"), HasSubstr("node 2 is away"));
  increment_to(2);
}

TEST_F(HealingTest, ReturnedNodeReceivesReplicasOnlyOnRequest) {
  start_healing(4);
  cluster->crash(2);
  ASSERT_TRUE(becomes_away("2"));
  settle();
  cluster->start(2);
  ASSERT_TRUE(becomes_away("-"));
  settle();
  EXPECT_FALSE(holds_replicas(2));
  expect_replicas(3);
  place();
  EXPECT_TRUE(holds_replicas(2));
  increment_to(2);
}

TEST_F(HealingTest, VoterStaysUntilItsReplacementHasCaughtUp) {
  start_healing(6);
  cluster->deaf.emplace(NodeId(6), kMetaPartition);
  cluster->crash(2);
  ASSERT_TRUE(becomes_away("2"));
  cluster->run_for(2s);
  EXPECT_EQ(voters(0), "1,2,3,4,5");
  cluster->deaf.clear();
  cluster->run_for(3s);
  EXPECT_EQ(voters(0), "1,3,4,5,6");
}

TEST_F(HealingTest, NewLeaderContinuesTheClocks) {
  start_healing(6);
  cluster->crash(6);
  cluster->run_for(kLimit - 1s);
  cluster->crash(leader(0));
  EXPECT_TRUE(becomes_away("6", kLimit - 500ms));
}

TEST_F(HealingTest, NodeThatOnlyAPeerReachesIsWell) {
  start_healing(6);
  for (std::uint32_t id = 1; id <= 5; ++id) {
    if (id != leader(0) % 5 + 1) {
      cluster->cut(id, 6);
    }
  }
  EXPECT_FALSE(becomes_away("6", 2 * kLimit));
}

TEST_F(HealingTest, StalledDiskIsHealed) {
  start_healing(4);
  cluster->node(4).disk_held = true;
  cluster->ask(1, "FLUSHDB");
  ASSERT_TRUE(becomes_away("4", 30s));
  settle();
  EXPECT_FALSE(holds_replicas(4));
}

TEST_F(HealingTest, OperatorCanWorkWhileAMemberIsAway) {
  start_healing(6);
  cluster->crash(2);
  ASSERT_TRUE(becomes_away("2"));
  settle();
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE extra ordered"), "OK");
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE ALTER extra replicas=3"), "OK");
  settle();
  EXPECT_FALSE(table().find(ByteView("extra"))->placement.names(NodeId(2)));
  remove(2);
  increment_to(2);
}

TEST_F(HealingTest, NewNodeTakesOverWhereThereWasNoRoom) {
  start_healing(3);
  cluster->crash(2);
  ASSERT_TRUE(becomes_away("2"));
  EXPECT_THAT(cluster->ask(1, "KV.STATUS"), HasSubstr("Nothing moves: there is no spare node"));
  join(4);
  ASSERT_TRUE(cluster->run_until([&] { return cluster->turns() % 16 == 0 && !holds_replicas(2); }));
  for (std::uint32_t id = 1; id <= kPartitions; ++id) {
    EXPECT_EQ(voters(id), "1,3,4");
  }
}

TEST_F(HealingTest, RestoreKeepsTheSettingAndDropsTheMarks) {
  start_healing(4);
  cluster->crash(2);
  ASSERT_TRUE(becomes_away("2"));
  settle();
  restore(download(1));
  EXPECT_EQ(away(), "-");
  EXPECT_THAT(limit(), HasSubstr("\"4s\""));
  increment_to(2);
}

}  // namespace
}  // namespace kvorum::node::healing_test
