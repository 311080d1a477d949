// Background work on nodes that serve clients. Times are simulated.
#include <gtest/gtest.h>

#include <algorithm>

#include "node/base/pacer.h"
#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node::pacing_test {
namespace {

constexpr PartitionId kMain(1);

void fill(TestClient& client, int keys) {
  for (int i = 0; i < keys; ++i) {
    ASSERT_EQ(client.ask(fmt::format("SET key{} {}", i, Bytes(1000, 'v'))), "OK");
  }
}

bool has_logged(const TestNode& node, ByteView text) {
  return node.notes.find(text) != std::string::npos;
}

// The transfer sees several checkpoints, and more writes than the log usually keeps.
TEST(Pacing, AFollowerCatchesUpWithOneSnapshotInSmallChunks) {
  TestCluster cluster(3, 1, [](Options& options) {
    options.log_keep_bytes = 8 << 10;
    options.checkpoint_interval = 10ms;
  });
  const auto leader = cluster.wait_leader();
  const auto follower = leader % 3 + 1;
  TestClient client(cluster, leader, "main");
  cluster.crash(follower);
  fill(client, 2000);
  cluster.run_for(3s);  // until the log is truncated
  fill(client, 500);
  cluster.start(follower);

  std::uint64_t last_chunk = 0;
  int snapshots = 0;
  const auto& sender = cluster.node(leader);
  const auto has_caught_up = [&] {
    if (cluster.turns() % 4 == 0) {
      client.send("SET counter " + Bytes(100, 'c'));
    }
    for (const auto& [partition, message] : sender.out.messages) {
      if (partition == kMain && message.type == raft::MessageType::kSnapshot) {
        last_chunk = std::max(last_chunk, message.chunk);
        snapshots += message.chunk == 0 ? 1 : 0;
      }
    }
    const auto* const group = cluster.node(follower).node->group(kMain);
    return group != nullptr && group->last_index() >= sender.node->group(kMain)->commit();
  };
  ASSERT_TRUE(cluster.run_until(has_caught_up)) << cluster.ask(leader, "KV.STATUS");
  EXPECT_EQ(snapshots, 1);
  EXPECT_GT(last_chunk, 2'000'000 / (2 * Pacer::kSmallChunkBytes));
}

TEST(Pacing, TheScanOfABusyNodeFindsDamage) {
  TestCluster cluster(3, 1, [](Options& options) { options.faults = true; });
  const auto leader = cluster.wait_leader();
  TestClient client(cluster, leader, "main");
  fill(client, 1000);
  ASSERT_EQ(client.ask("KV.FAULT CORRUPT 1 key500 SILENT"), "OK");
  // In one short step per round, a pass over these keys alone would take six seconds.
  const auto has_found = [&] {
    cluster.run_for(2ms);
    for (int i = 0; i < 10; ++i) {
      client.send("PING");
    }
    return has_logged(cluster.node(leader), "background scan");
  };
  EXPECT_TRUE(cluster.run_until(has_found, 7s));
}

}  // namespace
}  // namespace kvorum::node::pacing_test
