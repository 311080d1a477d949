// For tests: a cluster whose keyspace `main` can be placed. Node n has the Cluster port 7000 + n.
#pragma once

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "kv/machine.h"
#include "model/meta.h"
#include "node/members/member_plan.h"
#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node {

// With four partitions, the keys b, c, d and a are in partitions 1, 2, 3 and 4.
class PlacementFixture : public testing::Test {
 protected:
  static constexpr std::uint32_t kPartitions = 4;
  static constexpr int kKeys = 40;

  void start(std::uint32_t count, const std::function<void(Options&)>& tune = {}) {
    cluster = std::make_unique<TestCluster>(count, 1, [=](Options& options) {
      options.main.partitions = kPartitions;
      options.databases = 2;
      options.vote_again_after = 1s;
      options.redis_cluster_port = static_cast<std::uint16_t>(7000 + options.self.value());
      for (std::uint32_t id = 1; id <= std::max(count, options.self.value()); ++id) {
        options.addresses[NodeId(id)] = {fmt::format("h{}", id), 1, 2};
      }
      if (tune) {
        tune(options);
      }
    });
    for (std::uint32_t id = 1; id <= count; ++id) {
      nodes.insert(id);
    }
    cluster->wait_leader();
    cluster->run_for(2s);
  }
  void restart_all() {
    for (const auto id : nodes) {
      cluster->crash(id);
    }
    for (const auto id : nodes) {
      cluster->start(id);
    }
    cluster->run_for(3s);
  }
  void place(int replicas = 3) {
    settle();
    ASSERT_EQ(cluster->ask(any(), fmt::format("KV.KEYSPACE ALTER main replicas={}", replicas)),
              "OK");
    settle();
  }
  void settle() {
    ASSERT_TRUE(cluster->run_until(
        [this] {
          for (const auto id : std::set(nodes)) {
            if (is_up(id) && cluster->node(id).out.removed) {
              cluster->crash(id);
              nodes.erase(id);
            }
          }
          return cluster->turns() % 16 == 0 && !is_changing(table());
        },
        60s))
        << encode(table()) << cluster->ask(any(), "KV.MEMBERS");
    cluster->run_for(500ms);
  }
  void join(std::uint32_t id) {
    const auto reply = cluster->ask(any(), fmt::format("KV.MEMBERS ADD h{} 1 2", id));
    ASSERT_NE(table().members.find(NodeId(id)), nullptr) << reply;
    cluster->admit(id, table().members);
    nodes.insert(id);
  }
  void remove(std::uint32_t id) {
    ASSERT_EQ(cluster->ask(any(), fmt::format("KV.MEMBERS REMOVE {} FORCE", id)), "OK");
    settle();
  }

  bool is_up(std::uint32_t id) { return cluster->node(id).node != nullptr; }
  std::uint32_t any() {
    return *std::ranges::find_if(nodes, [this](std::uint32_t id) { return is_up(id); });
  }
  KeyspaceTable table() {
    const auto stored = cluster->node(any()).node->machine(kMetaPartition)->get(kKeyspacesRowKey);
    return decode_keyspaces(stored.value_or(Bytes())).value_or(KeyspaceTable());
  }
  const raft::Raft* group(std::uint32_t at, std::uint32_t partition) {
    return is_up(at) ? cluster->node(at).node->group(PartitionId(partition)) : nullptr;
  }
  // The running nodes with a replica.
  std::vector<std::uint32_t> holders(std::uint32_t partition) {
    std::vector<std::uint32_t> found;
    std::ranges::copy_if(nodes, std::back_inserter(found),
                         [&](std::uint32_t at) { return group(at, partition) != nullptr; });
    return found;
  }
  std::uint32_t leader(std::uint32_t partition) {
    return group(holders(partition).front(), partition)->leader().value();
  }
  std::uint32_t outsider(std::uint32_t partition) {
    return *std::ranges::find_if(
        nodes, [&](std::uint32_t at) { return is_up(at) && group(at, partition) == nullptr; });
  }

  TestClient client(std::uint32_t at) { return {*cluster, at, "0", Door::kCluster}; }
  // Follows a redirect.
  std::string ask(const std::string& line) {
    const auto reply = client(any()).ask(line);
    return reply.starts_with("-MOVED")
               ? client(static_cast<std::uint32_t>(reply.back() - '0')).ask(line)
               : reply;
  }
  // Adds 1 to each key, which must then have this value.
  void increment_to(int value) {
    for (int i = 0; i < kKeys; ++i) {
      ASSERT_EQ(ask(fmt::format("INCR key{}", i)), std::to_string(value)) << i;
    }
  }
  void expect_replicas(std::size_t count) {
    for (std::uint32_t id = 1; id <= kPartitions; ++id) {
      EXPECT_EQ(holders(id).size(), count) << id;
      const auto& config = group(leader(id), id)->config();
      EXPECT_EQ(config.voters.size(), count);
      EXPECT_TRUE(config.learners.empty());
    }
  }

  std::unique_ptr<TestCluster> cluster;
  std::set<std::uint32_t> nodes;
};

}  // namespace kvorum::node
