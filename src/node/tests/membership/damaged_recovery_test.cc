// Recoveries whose survivors are damaged, incomplete or leaving. Database 1 is partition 2.
#include "kv/commands/scripts.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::damaged_recovery_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr PartitionId kData{2};

class DamagedRecoveryTest : public PlacementFixture {
 protected:
  // `replicas` 0: the database is not placed.
  void start_with(std::uint32_t count, int replicas, bool keeps_log = true) {
    start(count, [keeps_log](Options& options) {
      options.main.partitions = 1;
      options.redis_cluster_port = 0;
      options.faults = true;
      options.log_keep_bytes = keeps_log ? options.log_keep_bytes : 1;
    });
    ASSERT_EQ(in_db(1, "SET k v"), "OK");
    settle();
    if (replicas != 0) {
      ASSERT_EQ(cluster->ask(1, fmt::format("KV.KEYSPACE ALTER db1 replicas={}", replicas)), "OK");
      settle();
    }
    cluster->run_for(4s);
  }
  std::string in_db(std::uint32_t at, const std::string& line) {
    return TestClient(*cluster, at, "1").ask(line);
  }
  void await_note(std::uint32_t at, ByteView text) {
    ASSERT_TRUE(cluster->run_until(
        [&] { return cluster->node(at).notes.find(text) != std::string::npos; }, 60s))
        << cluster->node(at).notes;
  }
  void quarantine(std::uint32_t at) {
    ASSERT_EQ(cluster->ask(at, "KV.FAULT CORRUPT 2 k"), "OK");
    await_note(at, "is quarantined");
  }
  void damage(std::uint32_t at) {
    ASSERT_EQ(cluster->ask(at, "KV.FAULT CORRUPT 2 k SILENT"), "OK");
    await_note(at, "the background scan found");
  }
  ReplicaChoice choice() {
    return ReplicaChoice::of(recovery_step(words("KV.RECOVER SURVEY")), false);
  }
  void expect_everywhere(const std::string& values) {
    for (const auto at : nodes) {
      EXPECT_TRUE(cluster->run_until([&] { return in_db(at, "MGET k late") == values; }, 10s))
          << in_db(at, "MGET k late") << cluster->node(at).notes;
    }
  }
  // Node 2 misses the key `late`, which node 1 has in its log.
  void let_second_node_lag(Duration duration) {
    ASSERT_EQ(in_db(3, "KV.LEAD"), "OK");
    cluster->deaf.insert({NodeId(2), kData});
    for (const auto end = cluster->now().mono + duration; cluster->now().mono < end;) {
      ASSERT_EQ(in_db(3, "SET late 1"), "OK");
      cluster->run_for(1s);
    }
  }
};

struct PlacedOrNot : DamagedRecoveryTest, testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(DamagedRecovery, PlacedOrNot, testing::Values(0, 5));

TEST_P(PlacedOrNot, ADamagedReplicaLosesATieAndIsRepaired) {
  start_with(5, GetParam());
  lose({3, 4, 5});
  damage(1);
  EXPECT_EQ(recover_without({}).heirs.at(kData), NodeId(2));
  expect_everywhere(R"(["v" nil])");
}

TEST_P(PlacedOrNot, AQuarantinedHeirGivesItsLogAndTakesTheSoundData) {
  start_with(5, GetParam());
  let_second_node_lag(1s);
  quarantine(1);
  lose({3, 4, 5});
  cluster->deaf.clear();
  EXPECT_EQ(recover_without({}).heirs.at(kData), NodeId(1));
  expect_everywhere(R"(["v" "1"])");
}

TEST_P(PlacedOrNot, AQuarantinedSoleSurvivorIsKeptOnlyBySalvaging) {
  start_with(5, GetParam());
  quarantine(1);
  lose({2, 3, 4, 5});
  EXPECT_FALSE(choice().partitions.at(kData).source);
  EXPECT_THAT(recover_without({}, true).emptied, ElementsAre());
  ASSERT_EQ(in_db(1, "SET late 1"), "OK");
  expect_everywhere(R"(["w" "1"])");
  restart_all();
  EXPECT_EQ(in_db(1, "GET late"), "\"1\"");
}

TEST_P(PlacedOrNot, ADamagedSoleSurvivorBlocksTheRecovery) {
  start_with(5, GetParam());
  lose({2, 3, 4, 5});
  damage(1);
  EXPECT_TRUE(choice().is_blocked());
  restart_all();
  EXPECT_FALSE(choice().is_blocked());
}

TEST_F(DamagedRecoveryTest, QuarantinedMetadataIsRepairedFromTheOtherSurvivor) {
  start_with(5, 0);
  ASSERT_EQ(cluster->ask(1, "KV.FAULT CORRUPT 0 " + Bytes(kFormationRowKey)), "OK");
  await_note(1, "is quarantined");
  lose({3, 4, 5});
  recover_without({});
  await_note(1, "this replica is repaired");
  expect_everywhere(R"(["v" nil])");
}

TEST_F(DamagedRecoveryTest, OneOfTwoVotersRepairsTheOtherByItself) {
  start_with(3, 0);
  quarantine(1);
  lose({3});
  cluster->run_for(10s);
  ASSERT_THAT(in_db(1, "GET k"), HasSubstr("quarantined"));
  ASSERT_EQ(cluster->ask(2, "KV.MEMBERS REMOVE 3 FORCE"), "OK");
  await_note(1, "this replica is repaired");
  expect_everywhere(R"(["v" nil])");
}

TEST_F(DamagedRecoveryTest, ASoundReplicaThatNeedsASnapshotReplacesTheQuarantinedOne) {
  start_with(5, 5, false);
  let_second_node_lag(40s);
  quarantine(1);
  lose({3, 4, 5});
  cluster->deaf.clear();
  ASSERT_THAT(choice().partitions.at(kData).discarded, ElementsAre(NodeId(1)));
  EXPECT_EQ(recover_without({}).heirs.at(kData), NodeId(2));
  expect_everywhere(R"(["v" nil])");
}

struct SalvagedOrNot : DamagedRecoveryTest, testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(DamagedRecovery, SalvagedOrNot, testing::Bool());

TEST_P(SalvagedOrNot, AnIncompleteReplicaIsEmptiedUnlessItIsSalvaged) {
  start_with(4, 3);
  const auto lost = holders(2);
  const auto arriving = outsider(2);
  ASSERT_EQ(cluster->ask(any(), "KV.KEYSPACE ALTER db1 replicas=4"), "OK");
  ASSERT_TRUE(cluster->run_until([&] {
    const auto* machine = cluster->node(arriving).node->machine(kData);
    return machine != nullptr && machine->get("k") == "v" &&
           group(arriving, 2)->config().placement > 1;
  }));
  ASSERT_FALSE(group(arriving, 2)->votes());
  EXPECT_EQ(recover_without(lost, GetParam()).emptied.empty(), GetParam());
  expect_everywhere(GetParam() ? R"(["v" nil])" : "[nil nil]");
}

TEST_F(DamagedRecoveryTest, APendingRemovalIsCancelled) {
  start_with(5, 0);
  lose({5});  // the removal cannot finish without it
  ASSERT_EQ(cluster->ask(1, "KV.MEMBERS REMOVE 2"), "OK");
  cluster->run_for(500ms);
  ASSERT_EQ(table().members.find(NodeId(2))->state, MemberState::kLeaving);
  recover_without({3, 4});
  EXPECT_THAT(table().members.voters(), ElementsAre(NodeId(1), NodeId(2)));
}

TEST_F(DamagedRecoveryTest, ARestartedSurvivorLooksUpNoScriptUntilItHasCompletedTheRecovery) {
  start_with(3, 0);
  lose({2, 3});
  const auto plan = RecoveryPlan::of(recovery_step(words("KV.RECOVER PREPARE ab 1")));
  recovery_step({"KV.RECOVER", "COMMIT", "ab", plan.encode()});
  ASSERT_TRUE(cluster->run_until([this] { return group(1, 0)->role() == raft::Role::kLeader; }));
  ASSERT_NE(table().members.recovery, Formation(0xab));
  cluster->crash(1);
  cluster->start(1);
  const auto looks_up = [this] {
    return cluster->node(1).node->machine(kData)->scripts().is_current();
  };
  ASSERT_TRUE(cluster->run_until(looks_up));
  EXPECT_EQ(table().members.recovery, Formation(0xab));
}

TEST_F(DamagedRecoveryTest, ChoosingNeedsAPreparedRecoveryAndAValidChoice) {
  start_with(3, 0);
  ReplicaChoice discard{{NodeId(1)}, {{kData, {NodeId(), {}, {NodeId(1)}, Index()}}}};
  EXPECT_THAT(call(1, {"KV.RECOVER", "CHOOSE", "ab", discard.encode()}), HasSubstr("not prepared"));
  discard.partitions[kMetaPartition] = discard.partitions.at(kData);
  EXPECT_THAT(call(1, {"KV.RECOVER", "CHOOSE", "ab", discard.encode()}), HasSubstr("syntax"));
}

}  // namespace
}  // namespace kvorum::node::damaged_recovery_test
