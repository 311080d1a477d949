// Partitions without requests: what they still do, and what they do together.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kv/machine/machine.h"
#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node::idle_partitions_test {
namespace {

constexpr PartitionId kMain(1);

TEST(IdlePartitions, SendTheirHeartbeatsInOneIteration) {
  TestCluster cluster(3);
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE many partitions=30"), "OK");
  cluster.run_for(20s);  // until the leaders are balanced
  auto& node = cluster.node(1);
  std::size_t led = 0;
  for (std::uint32_t id = 0; id < 100; ++id) {
    const auto* const group = node.node->group(PartitionId(id));
    led += group != nullptr && group->role() == raft::Role::kLeader ? 1 : 0;
  }
  ASSERT_GE(led, 5U);
  std::vector<std::size_t> batches;
  const auto end = cluster.now().mono + 500ms;
  cluster.run_until([&] {
    const auto count = std::ranges::count_if(node.out.messages, [](const auto& sent) {
      return sent.message.type == raft::MessageType::kHeartbeat && sent.message.to == NodeId(2);
    });
    if (count > 0) {
      batches.push_back(static_cast<std::size_t>(count));
    }
    return cluster.now().mono >= end;
  });
  EXPECT_THAT(batches, testing::Each(led));
  EXPECT_THAT(batches.size(), testing::AllOf(testing::Ge(9U), testing::Le(11U)));
}

TEST(IdlePartitions, ExpireKeysOnTimeWithoutHeartbeats) {
  TestCluster cluster(1);
  cluster.wait_leader();
  for (const auto lifetime : {130ms, 2730ms}) {
    ASSERT_EQ(cluster.ask(1, fmt::format("SET k v PX {}", lifetime.count())), "OK");
    cluster.run_for(lifetime - 30ms);
    EXPECT_EQ(cluster.node(1).node->machine(kMain)->size(), 1U);
    cluster.run_for(100ms);
    EXPECT_EQ(cluster.node(1).node->machine(kMain)->size(), 0U);
  }
}

}  // namespace
}  // namespace kvorum::node::idle_partitions_test
