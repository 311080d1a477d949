// The seal, the switch and the opening of the children, with failures at each of these steps.
#include "node/control/split/controller.h"
#include "node/tests/placement_fixture.h"
#include "node/tests/split_reports.h"

namespace kvorum::node::split_switch_test {

using testing::HasSubstr;
using testing::Not;

constexpr PartitionId kParent{1};

struct SplitSwitch : PlacementFixture {
  void SetUp() override { start_with(3); }
  void start_with(std::uint32_t count) {
    nodes.clear();
    start(count, [](Options& options) { options.main.partitions = 1; });
    settle();
    increment_to(1);
  }
  Keyspace keyspace() { return *table().find(KeyspaceId(0)); }
  void begin(std::uint32_t partitions = 4) {
    ASSERT_EQ(cluster->ask(any(), fmt::format("KV.KEYSPACE SPLIT main PLAN partitions={} "
                                              "scope=transaction",
                                              partitions)),
              "OK");
    ASSERT_EQ(cluster->ask(any(), "KV.KEYSPACE SPLIT main START FORCE"), "OK");
  }
  void await_switch(std::uint32_t partitions = 4) {
    ASSERT_TRUE(cluster->run_until([&] { return keyspace().partitions == partitions; }))
        << encode(table());
    cluster->run_for(1s);
  }
  bool has_record(std::uint32_t at, PartitionId id) {
    return cluster->node(at).store->partition_record(id).value().has_value();
  }
  // All replicas have stored their children, and the controller does not hear of it.
  void stop_before_switch() {
    withhold_reports(*cluster, CopyState::kStored);
    begin();
    child = keyspace().split.value().first_child;
    ASSERT_TRUE(cluster->run_until([this] {
      return std::ranges::all_of(nodes, [this](std::uint32_t at) { return has_record(at, child); });
    }));
  }
  std::uint32_t bystander() { return leader(0) % 3 + 1; }

  PartitionId child;
};

TEST_F(SplitSwitch, TheChildrenHaveTheKeysAndTheParentIsDeleted) {
  begin();
  await_switch();
  increment_to(2);
  for (const auto at : nodes) {
    EXPECT_THAT(cluster->node(at).notes, HasSubstr("get their keys from memory"));
    EXPECT_THAT(cluster->node(at).notes, Not(HasSubstr("do not match")));
    EXPECT_FALSE(has_record(at, kParent));
  }
  EXPECT_STREQ(scope_name(keyspace()), "transaction");
  begin(12);
  await_switch(12);
  increment_to(3);
  restart_all();
  increment_to(4);
  EXPECT_EQ(cluster->ask(1, "DBSIZE"), std::to_string(kKeys));
}

TEST_F(SplitSwitch, NoStepAfterTheHoldWaitsForAHeartbeatOrAnElectionTimeout) {
  begin();
  child = keyspace().split.value().first_child;
  ASSERT_TRUE(cluster->run_until([this] { return keyspace().split.value().holds_commands(); }));
  const auto since = cluster->now().mono;
  ASSERT_TRUE(cluster->run_until([this] {
    return std::ranges::all_of(nodes, [this](std::uint32_t at) {
      return group(at, child.value()) != nullptr && group(at, child.value())->leader();
    });
  }));
  EXPECT_LT(cluster->now().mono - since, Options().heartbeat);
}

TEST_F(SplitSwitch, AReplicaThatLearnsOfTheSwitchLateWaitsOnlyForAHeartbeat) {
  stop_before_switch();
  const auto late = *std::ranges::find_if(
      nodes, [this](std::uint32_t at) { return at != leader(0) && at != leader(1); });
  const auto first = leader(1);
  const auto* const group0 = group(leader(0), 0);
  const auto before = group0->last_index();
  cluster->intercept = {};
  ASSERT_TRUE(cluster->run_until([&] { return group0->last_index() > before; }));
  cluster->node(late).stalled = true;
  ASSERT_TRUE(cluster->run_until([&] {
    const auto* const led = group(first, child.value());
    return led != nullptr && led->role() == raft::Role::kLeader;
  }));
  cluster->run_for(10ms);
  ASSERT_EQ(group(late, child.value()), nullptr);
  cluster->node(late).stalled = false;
  EXPECT_TRUE(cluster->run_until(
      [&] {
        const auto* const own = group(late, child.value());
        return own != nullptr && own->last_index() == group(first, child.value())->last_index();
      },
      2 * Options().heartbeat));
}

TEST_F(SplitSwitch, AReplicaThatRestartsAfterItsReportLoadsTheChildrenFromItsDisk) {
  stop_before_switch();
  const auto at = bystander();
  cluster->crash(at);
  cluster->start(at, false);
  cluster->run_for(200ms);
  cluster->intercept = {};
  await_switch();
  increment_to(2);
  EXPECT_THAT(cluster->node(at).notes, HasSubstr("get their keys from the disk"));
  EXPECT_THAT(cluster->node(at).notes, Not(HasSubstr("installed a snapshot")));
  EXPECT_TRUE(same_digests(*cluster, 3, "main"));
}

TEST_F(SplitSwitch, ChildrenThatAreLoadingCountForMaxmemory) {
  const auto used_memory = [](const std::string& info) {
    const std::string field = "used_memory_logical:";
    return std::stoll(info.substr(info.find(field) + field.size()));
  };
  ASSERT_EQ(cluster->ask(1, "CONFIG SET maxmemory 100mb"), "OK");
  ASSERT_EQ(cluster->ask(1, "SET large " + Bytes(100'000, 'v')), "OK");
  stop_before_switch();
  const auto at = bystander();
  cluster->crash(at);
  cluster->start(at, false);
  cluster->run_for(200ms);
  ASSERT_GE(used_memory(cluster->ask(at, "INFO memory")), 100'000);
  cluster->intercept = {};
  ASSERT_TRUE(cluster->run_until([&] { return group(at, child.value()) != nullptr; }));
  cluster->node(at).disk_held = cluster->node(at).fetches_held = true;
  cluster->run_for(200ms);
  EXPECT_GE(used_memory(cluster->ask(at, "INFO memory")), 100'000);
  EXPECT_TRUE(cluster->node(at).node->machine(child)->is_locked());
}

TEST_F(SplitSwitch, ASealedParentAnswersNothingUntilTheSplitIsCancelled) {
  stop_before_switch();
  const auto applied = cluster->node(1).node->machine(kParent)->applied();
  EXPECT_EQ(group(leader(1), 1)->commit(), applied.next());
  ASSERT_TRUE(cluster->run_until(
      [this] { return keyspace().split.value().phase == SplitPhase::kCancelled; }));
  EXPECT_THAT(keyspace().split.value().reason, HasSubstr("only 1 of 3 replicas"));
  increment_to(2);
  for (const auto at : nodes) {
    EXPECT_FALSE(has_record(at, child));
  }
  cluster->intercept = {};
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE SPLIT main START FORCE"), "OK");
  await_switch();
  increment_to(3);
}

TEST_F(SplitSwitch, StoredChildrenAreDeletedAtANodeThatMissedTheCancellation) {
  stop_before_switch();
  const auto at = bystander();
  cluster->crash(at);
  ASSERT_TRUE(cluster->run_until(
      [this] { return keyspace().split.value().phase == SplitPhase::kCancelled; }));
  cluster->start(at, false);
  cluster->run_for(2s);
  EXPECT_FALSE(has_record(at, child));
  increment_to(2);
  EXPECT_TRUE(same_digests(*cluster, 3, "main"));
}

TEST_F(SplitSwitch, AWipedNodeGetsItsChildrenBySnapshot) {
  begin();
  await_switch();
  cluster->wipe(3);
  cluster->start(3, false);
  cluster->run_for(10s);
  increment_to(2);
  EXPECT_TRUE(same_digests(*cluster, 3, "main"));
}

TEST_F(SplitSwitch, ChildrenKeepTheirParentsNodes) {
  start_with(5);
  place();
  const auto before = holders(1);
  begin();
  await_switch();
  for (const auto id : partitions_of(keyspace())) {
    EXPECT_EQ(holders(id.value()), before);
  }
  increment_to(2);
}

TEST_F(SplitSwitch, ALockKeepsItsRemainingTime) {
  ASSERT_EQ(cluster->ask(1, "SET lock me PX 30000"), "OK");
  const auto since = cluster->now().mono;
  begin();
  await_switch();
  const auto left = std::stoll(cluster->ask(1, "PTTL lock"));
  EXPECT_NEAR(static_cast<double>(left + (cluster->now().mono - since) / 1ms), 30'000, 20);
}

// The parameter is the number of event-loop iterations after the hold has begun.
struct SplitSwitchWithACrash : SplitSwitch, testing::WithParamInterface<int> {};

TEST_P(SplitSwitchWithACrash, OfAllNodesLeavesOneLayoutWhole) {
  begin();
  ASSERT_TRUE(cluster->run_until([this] { return keyspace().split.value().holds_commands(); }));
  const auto last = cluster->turns() + static_cast<std::uint64_t>(GetParam());
  cluster->run_until([&] { return cluster->turns() >= last; });
  restart_all();
  cluster->run_for(2 * SplitController::kMaxSeal);
  increment_to(2);
  EXPECT_EQ(cluster->ask(1, "DBSIZE"), std::to_string(kKeys));
}

INSTANTIATE_TEST_SUITE_P(EachStep, SplitSwitchWithACrash, testing::Range(0, 45, 3));

}  // namespace kvorum::node::split_switch_test
