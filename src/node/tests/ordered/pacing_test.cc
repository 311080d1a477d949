// Background work on nodes that serve clients. Times are simulated.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <string>

#include "kv/machine/machine.h"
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

// Returns how long the condition holds from its next start, while each millisecond has one request.
Duration time_under_load(TestCluster& cluster, std::uint32_t node, const std::string& request,
                         const std::function<bool()>& is_active) {
  const auto conn = cluster.connect(node);
  auto sent_at = cluster.now().mono;
  const auto run_until = [&](bool wanted) {
    EXPECT_TRUE(cluster.run_until([&] {
      for (; sent_at < cluster.now().mono; sent_at += 1ms) {
        cluster.send(node, conn, words(request));
      }
      return is_active() == wanted;
    }));
    return cluster.now().mono;
  };
  const auto began = run_until(true);
  return run_until(false) - began;
}

constexpr int kPacedKeys = 4000;
constexpr Duration kPacedTime = Pacer::kPause * (kPacedKeys * 1000 / Pacer::kSmallChunkBytes);

void fill_at_once(TestClient& client) {
  std::string line = "MSET";
  for (int i = 0; i < kPacedKeys; ++i) {
    line += fmt::format(" key{} {}", i, Bytes(1000, 'v'));
  }
  ASSERT_EQ(client.ask(line), "OK");
}

TEST(Pacing, ARewriteOnABusyNodePausesUnlessTheLogGrowsFast) {
  TestCluster cluster(1, 1, [](Options& options) {
    options.rewrite_bytes = 3 << 20;
    options.checkpoint_interval = 1s;
  });
  TestClient client(cluster, cluster.wait_leader(), "main");
  const auto is_rewriting = [&] { return cluster.node(1).node->machine(kMain)->is_rewriting(); };
  fill_at_once(client);
  EXPECT_GT(time_under_load(cluster, 1, "PING", is_rewriting), kPacedTime * 3 / 4);
  cluster.run_for(100ms);
  fill_at_once(client);
  EXPECT_LT(time_under_load(cluster, 1, "SET k " + Bytes(20'000, 'v'), is_rewriting),
            kPacedTime / 2);
}

TEST(Pacing, ABusyNodeLoadsASnapshotWithPauses) {
  TestCluster cluster(3, 1, [](Options& options) {
    options.log_keep_bytes = 1;
    options.checkpoint_interval = 100ms;
  });
  const auto leader = cluster.wait_leader();
  const auto follower = leader % 3 + 1;
  TestClient writer(cluster, leader, "main");
  cluster.isolate(follower);
  fill_at_once(writer);
  for (int i = 0; i < 3; ++i) {  // until the log is truncated
    cluster.run_for(1s);
    fill(writer, 1);
  }
  const auto busy_at = cluster.now().mono + 300ms;
  const auto is_idle = [&] { return cluster.now().mono < busy_at; };
  time_under_load(cluster, follower, "PING", is_idle);
  cluster.heal();
  const auto& node = cluster.node(follower);
  const auto is_loading = [&node] {
    return has_logged(node, "partition 1: installed a snapshot") &&
           node.node->machine(kMain)->size() < kPacedKeys;
  };
  EXPECT_GT(time_under_load(cluster, follower, "PING", is_loading), kPacedTime / 4);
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
