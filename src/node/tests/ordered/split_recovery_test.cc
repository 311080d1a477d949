// A recovery from a lost majority leaves the old or the new layout of a split whole.
#include <gmock/gmock.h>

#include "model/keyspaces/partitions.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::split_recovery_test {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;

class SplitRecovery : public PlacementFixture {
 protected:
  Keyspace main_at(std::uint32_t at) {
    const auto stored = cluster->node(at).node->machine(kMetaPartition)->get(kKeyspacesRowKey);
    return *decode_keyspaces(stored.value()).value().find(KeyspaceId(0));
  }
  bool has_switched(std::uint32_t at) { return !main_at(at).former_layouts.empty(); }
  void await_phase(std::uint32_t at, SplitPhase phase) {
    ASSERT_TRUE(
        cluster->run_until([&] { return main_at(at).split.value_or(Split()).phase >= phase; }));
  }
  void increment_keys(int value) {
    TestClient one(*cluster, any(), "main");
    for (int i = 0; i < kKeys; ++i) {
      ASSERT_EQ(one.ask(fmt::format("INCR key{}", i)), std::to_string(value)) << i;
    }
  }
  void start_split(std::uint32_t partitions) {
    increment_keys(1);
    const auto plan = fmt::format("PLAN partitions={} scope=transaction", partitions);
    ASSERT_EQ(cluster->ask(any(), "KV.KEYSPACE SPLIT main " + plan), "OK");
    ASSERT_EQ(cluster->ask(any(), "KV.KEYSPACE SPLIT main START FORCE"), "OK");
  }
  void keep_only(const std::set<std::uint32_t>& survivors) {
    std::vector<std::uint32_t> lost;
    std::ranges::set_difference(nodes, survivors, std::back_inserter(lost));
    lose(lost);
    cluster->deaf.clear();
  }

  std::vector<Survey> survey() {
    const std::vector<std::string> step{"KV.RECOVER", "SURVEY"};
    EXPECT_TRUE(cluster->run_until([&] {
      cluster->run_for(10ms);
      return call(any(), step).starts_with('[');
    }));
    return recovery_step(step);
  }
  // The steps of the tool. Returns whether it has to run again.
  bool run_tool(const std::string& id) {
    survey();
    const std::vector<NodeId> survivors(nodes.begin(), nodes.end());
    const auto frozen = recovery_step({"KV.RECOVER", "PREPARE", id, join_nodes(survivors)});
    const auto plan = RecoveryPlan::of(frozen);
    EXPECT_THAT(plan.emptied, IsEmpty());
    EXPECT_TRUE(ReplicaChoice::of(frozen, false).partitions.empty());
    EXPECT_THAT(call(any(), {"KV.RECOVER", "COMMIT", id, plan.encode()}), StartsWith("["));
    const Formation formation(std::stoull(id, nullptr, 16));
    EXPECT_TRUE(cluster->run_until([&] { return table().members.recovery == formation; }));
    return needs_another_run(frozen, survey());
  }
  // Returns the number of runs.
  int recover() {
    const bool runs_again = run_tool("ab");
    EXPECT_FALSE(runs_again && run_tool("ac"));
    settle();
    increment_keys(2);
    EXPECT_EQ(cluster->ask(any(), "DBSIZE"), std::to_string(kKeys));
    if (!has_switched(any())) {
      EXPECT_EQ(main_at(any()).split.value_or(Split()).phase, SplitPhase::kCancelled);
    }
    return runs_again ? 2 : 1;
  }
};

TEST_F(SplitRecovery, ASwitchThatOnlyASurveyBroughtOutlivesItsSender) {
  start(3, [](Options& options) { options.main.partitions = 1; });
  start_split(4);
  const auto sender = leader(0);
  const auto survivor = sender % 3 + 1;
  await_phase(survivor, SplitPhase::kSeal);
  cluster->deaf.insert({NodeId(survivor), kMetaPartition});
  ASSERT_TRUE(cluster->run_until([&] { return has_switched(sender); }));
  call(survivor, {"KV.RECOVER", "SURVEY"});
  cluster->run_for(500ms);
  keep_only({survivor});
  ASSERT_FALSE(has_switched(survivor));
  EXPECT_EQ(recover(), 1);
  EXPECT_EQ(main_at(survivor).partitions, 4U);
}

// Whether the survivor leads group 0, and whether it restarts before the recovery.
class OneSurvivor : public SplitRecovery,
                    public testing::WithParamInterface<std::tuple<bool, bool>> {
 protected:
  std::uint32_t begin() {
    start(3, [](Options& options) { options.main.partitions = 1; });
    start_split(4);
    return std::get<0>(GetParam()) ? leader(0) : leader(0) % 3 + 1;
  }
  int recover_from(std::uint32_t survivor) {
    keep_only({survivor});
    if (std::get<1>(GetParam())) {
      restart_all();
    }
    return recover();
  }
  bool has_finished(std::uint32_t at) {
    const auto ids = partitions_of(main_at(at));
    return has_switched(at) && std::all_of(ids.begin(), ids.end(), [&](PartitionId id) {
             return group(at, id.value())->leader() != NodeId();
           });
  }
};
INSTANTIATE_TEST_SUITE_P(Each, OneSurvivor, testing::Combine(testing::Bool(), testing::Bool()));

TEST_P(OneSurvivor, CancelsTheCopyAndCanSplitAfterwards) {
  const auto survivor = begin();
  EXPECT_EQ(recover_from(survivor), 1);
  EXPECT_THAT(cluster->ask(survivor, "KV.KEYSPACE DESCRIBE main"), HasSubstr("recovered"));
  ASSERT_EQ(cluster->ask(survivor, "KV.KEYSPACE SPLIT main START FORCE"), "OK");
  ASSERT_TRUE(cluster->run_until([&] { return has_finished(survivor); }));
  increment_keys(3);
}

// The majority is lost in each event-loop iteration from the hold until the children have leaders.
TEST_P(OneSurvivor, KeepsItsKeysAtEveryStep) {
  constexpr std::uint64_t kMaxSteps = 100;
  std::set<std::pair<std::uint32_t, int>> outcomes;  // partitions, and runs of the tool
  bool is_last = false;
  for (std::uint64_t step = 0; !is_last && !HasFailure(); ++step) {
    SCOPED_TRACE(step);
    ASSERT_LT(step, kMaxSteps);
    const auto survivor = begin();
    await_phase(leader(0), SplitPhase::kHold);
    const auto end = cluster->turns() + step;
    cluster->run_until([&] { return cluster->turns() >= end; });
    is_last = has_finished(survivor);
    const auto runs = recover_from(survivor);
    outcomes.emplace(main_at(survivor).partitions, runs);
  }
  EXPECT_THAT(outcomes,
              testing::IsSupersetOf({std::pair(1U, 1), std::pair(4U, 1), std::pair(4U, 2)}));
}

// Five nodes with replicas=3. Each survivor has a partition that the other lacks.
class TwoSurvivors : public SplitRecovery {
 protected:
  void SetUp() override {
    start(5);
    place();
    for (const auto a : nodes) {
      for (const auto b : nodes) {
        if (b != leader(0) && held_by({a, b}) == kPartitions && held_by({a}) < kPartitions &&
            held_by({b}) < kPartitions) {
          first_ = a;
          second_ = b;
        }
      }
    }
    ASSERT_NE(first_, 0U);
    start_split(2 * kPartitions);
    await_phase(second_, SplitPhase::kSeal);
    miss_group0(second_);
  }
  std::uint32_t held_by(const std::vector<std::uint32_t>& some) {
    std::uint32_t count = 0;
    for (std::uint32_t id = 1; id <= kPartitions; ++id) {
      count += std::ranges::any_of(some, [&](auto at) { return group(at, id); }) ? 1U : 0U;
    }
    return count;
  }
  void miss_group0(std::uint32_t at) { cluster->deaf.insert({NodeId(at), kMetaPartition}); }

  std::uint32_t first_ = 0;
  std::uint32_t second_ = 0;
};

TEST_F(TwoSurvivors, TheOneThatMissedTheSwitchKeepsItsChildren) {
  ASSERT_TRUE(cluster->run_until([&] { return has_switched(first_); }));
  keep_only({first_, second_});
  ASSERT_FALSE(has_switched(second_));
  EXPECT_THAT(call(second_, {"KV.RECOVER", "SURVEY"}), HasSubstr("is finishing a split"));
  EXPECT_EQ(recover(), 1);
  EXPECT_EQ(main_at(second_).partitions, 2 * kPartitions);
}

TEST_F(TwoSurvivors, ASwitchThatOnlyALogHasNeedsASecondRun) {
  await_phase(first_, SplitPhase::kSeal);
  const auto& log = *group(first_, 0);
  ASSERT_TRUE(cluster->run_until([&] { return log.last_index() > log.commit(); }));
  miss_group0(first_);
  keep_only({first_, second_});
  ASSERT_FALSE(has_switched(first_));
  EXPECT_EQ(recover(), 2);
  EXPECT_EQ(main_at(second_).partitions, 2 * kPartitions);
}

}  // namespace
}  // namespace kvorum::node::split_recovery_test
