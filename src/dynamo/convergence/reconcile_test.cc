// Changing W and durability of a live partition, and the reconciliation that follows.
#include <gtest/gtest.h>

#include <string>

#include "dynamo/test_cluster.h"

namespace kvorum::dynamo::test::reconcile_test {
namespace {

ClusterSetup slow_repair() {
  ClusterSetup setup;
  setup.interval = 1000s;
  setup.options.sync_idle_interval = 1000s;
  return setup;
}

// The first rounds are over, and each node can stamp a write without waiting for its disk.
void warm_up(Cluster& cluster) {
  cluster.run_for(5s);
  for (auto& [node, state] : cluster.nodes()) {
    cluster.put_now(node.value(), "warm", "v");
  }
}

void reconcile(Cluster& cluster, std::uint64_t id,
               const std::vector<NodeId>& nodes = {NodeId(1), NodeId(2), NodeId(3)}) {
  cluster.config().reconciliation = {id, nodes};
  cluster.configure();
  for (auto& [node, state] : cluster.nodes()) {
    if (state.core) {
      cluster.tick(node.value());
    }
  }
}

bool is_reconciled(Cluster& cluster, unsigned id) {
  return cluster.core(id).is_reconciled(kPartition);
}

bool all_reconciled(Cluster& cluster) {
  return is_reconciled(cluster, 1) && is_reconciled(cluster, 2) && is_reconciled(cluster, 3);
}

// Acknowledged by this node, and never sent to the others.
void write_alone(Cluster& cluster, unsigned id, const std::string& key) {
  ASSERT_NE(cluster.result(id, cluster.put(id, key, "v")), nullptr);
  cluster.depart();
  cluster.lose(MessageType::kRows, 1);
  cluster.lose(MessageType::kRows, 2);
  cluster.lose(MessageType::kRows, 3);
}

bool has_synced(Cluster& cluster, unsigned id, const std::string& key) {
  return cluster.node(id).synced.rows.contains({kPartition, key});
}

// The other nodes keep their setting.
void set_fsync(Cluster& cluster, unsigned id, bool fsync) {
  auto config = cluster.config();
  config.id = kPartition;
  config.fsync = fsync;
  cluster.core(id).configure(config, cluster.now(id));
}

TEST(Reconciliation, SyncsEveryWriteOnEveryReplicaAtOnce) {
  for (const bool cold : {false, true}) {
    auto setup = slow_repair();
    setup.cold = cold;
    Cluster cluster(setup);
    warm_up(cluster);
    for (const std::uint64_t id : {7u, 8u}) {
      const auto key = std::to_string(id);
      write_alone(cluster, 3, key);
      reconcile(cluster, id);
      EXPECT_FALSE(is_reconciled(cluster, 1));
      ASSERT_TRUE(cluster.run_until([&] { return all_reconciled(cluster); }, 50ms));
      EXPECT_TRUE(has_synced(cluster, 1, key));
      EXPECT_TRUE(has_synced(cluster, 2, key));
      EXPECT_TRUE(has_synced(cluster, 3, key));
    }
  }
}

TEST(Reconciliation, DoesNotCountARoundThatBeganEarlier) {
  Cluster cluster(slow_repair());
  warm_up(cluster);
  reconcile(cluster, 7);
  // Node 3 answers that it has the same records, and its answer is delayed.
  const auto requests = of_type(cluster.network(), MessageType::kSync, 3);
  ASSERT_EQ(requests.size(), 2u);
  cluster.lose(MessageType::kSync, 3);
  cluster.deliver(requests[0]);
  cluster.deliver(requests[1]);
  write_alone(cluster, 3, "k");
  reconcile(cluster, 8);
  cluster.loses = [](const Message& message) { return message.type == MessageType::kRows; };
  ASSERT_TRUE(cluster.run_until([&] { return is_reconciled(cluster, 1); }));
  EXPECT_TRUE(has_synced(cluster, 1, "k"));
}

TEST(Reconciliation, WaitsForTheDisk) {
  Cluster cluster(slow_repair());
  warm_up(cluster);
  cluster.node(2).disk_paused = true;
  reconcile(cluster, 7);
  cluster.run_for(1s);
  EXPECT_TRUE(is_reconciled(cluster, 1));
  EXPECT_FALSE(is_reconciled(cluster, 2));
  cluster.node(2).disk_paused = false;
  EXPECT_TRUE(cluster.run_until([&] { return is_reconciled(cluster, 2); }, 50ms));
}

TEST(Reconciliation, WaitsForAReplicaThatIsDownOnlyIfItIsListed) {
  Cluster cluster(slow_repair());
  warm_up(cluster);
  cluster.crash(3);
  reconcile(cluster, 7);
  cluster.run_for(5s);
  EXPECT_FALSE(is_reconciled(cluster, 1));
  reconcile(cluster, 8, {NodeId(1), NodeId(2)});
  EXPECT_TRUE(cluster.run_until([&] { return is_reconciled(cluster, 1); }, 50ms));
}

TEST(Reconciliation, ContinuesInANewGeneration) {
  Cluster cluster(slow_repair());
  warm_up(cluster);
  reconcile(cluster, 7);
  cluster.config().generation = Generation(2);
  cluster.configure();
  EXPECT_TRUE(cluster.run_until([&] { return all_reconciled(cluster); }, 5s));
}

TEST(Reconciliation, AForwardedWriteIsUnstoredUntilItsCoordinatorAnswers) {
  auto setup = slow_repair();
  setup.nodes = 4;
  Cluster cluster(setup);
  warm_up(cluster);
  const auto before = cluster.now(4).mono;
  cluster.pass(1ms);
  cluster.put(4, "k", "v");
  const auto after = cluster.now(4).mono;
  EXPECT_FALSE(cluster.core(4).has_unstored_writes(before));
  EXPECT_TRUE(cluster.core(4).has_unstored_writes(after));
  cluster.settle();
  EXPECT_FALSE(cluster.core(4).has_unstored_writes(after));
}

TEST(LiveSettings, AWriteWithTheOldWWaitsForTheNewOne) {
  auto setup = slow_repair();
  setup.nodes = 4;
  Cluster cluster(setup);
  warm_up(cluster);
  const auto forwarded = cluster.put(4, "k", "v", 1);
  cluster.config().w = 3;
  cluster.configure();
  cluster.settle();
  ASSERT_NE(cluster.result(4, forwarded), nullptr);
  EXPECT_EQ(cluster.result(4, forwarded)->acks, 3u);
}

TEST(LiveSettings, FsyncCoversRecordsThatWereOnlyInMemory) {
  Cluster cluster(slow_repair());
  warm_up(cluster);
  ASSERT_EQ(cluster.put_now(1, "k", "v", 3), "v");
  ASSERT_FALSE(has_synced(cluster, 2, "k"));
  set_fsync(cluster, 2, true);
  cluster.drain(2);
  cluster.settle();
  EXPECT_TRUE(has_synced(cluster, 2, "k"));
}

TEST(LiveSettings, AWriteIsStillSyncedIfFsyncEndsInItsIteration) {
  auto setup = slow_repair();
  setup.fsync = true;
  Cluster cluster(setup);
  warm_up(cluster);
  WriteRequest request;
  request.ticket = 99;
  request.partition = kPartition;
  request.key = "k";
  cluster.core(1).write(std::move(request), cluster.now(1));
  set_fsync(cluster, 1, false);
  cluster.drain(1);
  cluster.settle();
  ASSERT_NE(cluster.result(1, 99), nullptr);
  EXPECT_TRUE(cluster.result(1, 99)->synced);
  EXPECT_TRUE(has_synced(cluster, 1, "k"));
}

TEST(LiveSettings, ReplicasSyncAWriteIfOnlyItsSenderHasFsync) {
  for (const unsigned sender : {1u, 4u}) {  // node 4 is no replica
    auto setup = slow_repair();
    setup.nodes = 4;
    Cluster cluster(setup);
    warm_up(cluster);
    set_fsync(cluster, sender, true);
    const auto ticket = cluster.put(sender, "k", "v", 3);
    cluster.settle();
    ASSERT_NE(cluster.result(sender, ticket), nullptr);
    EXPECT_TRUE(cluster.result(sender, ticket)->synced);
    for (const unsigned id : {1u, 2u, 3u}) {
      EXPECT_TRUE(has_synced(cluster, id, "k")) << "node " << id << ", sender " << sender;
    }
  }
}

TEST(LiveSettings, AWriteThatBeganBeforeFsyncIsNotReportedAsSynced) {
  Cluster cluster(slow_repair());
  warm_up(cluster);
  const auto ticket = cluster.put(1, "k", "v", 2);
  set_fsync(cluster, 1, true);
  cluster.settle();
  ASSERT_NE(cluster.result(1, ticket), nullptr);
  EXPECT_FALSE(cluster.result(1, ticket)->synced);
}

}  // namespace
}  // namespace kvorum::dynamo::test::reconcile_test
