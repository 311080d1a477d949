// When a node stores the commit indexes of its partitions.
#include <algorithm>
#include <variant>

#include "node/tests/placement_fixture.h"

namespace kvorum::node::stored_commit_test {
namespace {

class StoredCommitTest : public PlacementFixture {
 protected:
  void SetUp() override { start(3); }

  Index stored(std::uint32_t at, std::uint32_t partition) {
    return cluster->node(at).store->hard_state(PartitionId(partition)).value().commit;
  }
  // The hard states of partition 1 among the writes that the node's disk has yet to make.
  std::size_t waiting_hard_states(std::uint32_t at) {
    const auto is_hard_state = [](const store::Operation& operation) {
      const auto* const put = std::get_if<store::PutHardState>(&operation);
      return put != nullptr && put->partition == PartitionId(1);
    };
    std::size_t count = 0;
    for (const auto& job : cluster->node(at).jobs) {
      if (const auto* const write = std::get_if<WriteJob>(&job)) {
        count += std::ranges::count_if(write->batch.operations, is_hard_state);
      }
    }
    return count;
  }
};

TEST_F(StoredCommitTest, FewEntriesCarryIt) {
  constexpr int kWrites = 100;
  const auto at = leader(1);
  const auto held = at % 3 + 1;
  TestClient client(*cluster, at, "main");
  cluster->node(held).disk_held = true;
  for (int i = 1; i <= kWrites; ++i) {
    ASSERT_EQ(client.ask("INCR b"), std::to_string(i));
  }
  cluster->run_for(200ms);
  // One in 50 ms, and a write takes up to 10 ms here.
  EXPECT_THAT(waiting_hard_states(held), testing::AllOf(testing::Ge(1U), testing::Le(25U)));
}

TEST_F(StoredCommitTest, ANodeThatRestartsAloneHasTheLastWrite) {
  ASSERT_EQ(cluster->ask(1, "SET b last"), "OK");
  cluster->run_for(120ms);
  for (const auto id : nodes) {
    cluster->crash(id);
  }
  cluster->start(1);
  cluster->run_for(10ms);
  EXPECT_EQ(cluster->node(1).node->machine(PartitionId(1))->get("b"), "last");
}

TEST_F(StoredCommitTest, ACleanStopStoresItAtOnce) {
  const auto at = leader(1) % 3 + 1;
  auto& node = *cluster->node(at).node;
  ASSERT_EQ(cluster->ask(at, "SET b last"), "OK");
  const auto commit = group(at, 1)->commit();
  ASSERT_LT(stored(at, 1), commit);
  node.begin_shutdown(cluster->now());
  ASSERT_TRUE(cluster->run_until([&node] { return node.idle(); }));
  EXPECT_GE(stored(at, 1), commit);
}

TEST_F(StoredCommitTest, WritesAtOtherNodesDoNotDelayAStop) {
  const auto at = leader(1) % 3 + 1;
  auto& node = *cluster->node(at).node;
  TestClient client(*cluster, leader(1), "main");
  node.begin_shutdown(cluster->now());
  EXPECT_TRUE(cluster->run_until(
      [&] {
        client.send("INCR b");
        return node.idle();
      },
      2s));
}

}  // namespace
}  // namespace kvorum::node::stored_commit_test
