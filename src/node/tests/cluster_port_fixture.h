// For tests: three nodes with Cluster ports. Node n has the port 7000 + n.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "commands/arguments.h"
#include "model/cluster/peer_command.h"
#include "node/tests/test_client.h"

namespace kvorum::node {

// With four partitions, the keys b, c, d and a are in partitions 1, 2, 3 and 4.
class ClusterPortFixture : public testing::Test {
 protected:
  // `leaders` has one node for each partition.
  void start(const std::vector<std::uint32_t>& leaders,
             const std::function<void(Options&)>& tune = {}) {
    cluster = std::make_unique<TestCluster>(3, 1, [=](Options& options) {
      options.main.partitions = static_cast<std::uint32_t>(leaders.size());
      options.databases = 2;
      options.redis_cluster_port = static_cast<std::uint16_t>(7000 + options.self.value());
      for (const auto node : options.members) {
        options.addresses[node] = {"h" + std::to_string(node.value()), 1, 2};
      }
      if (tune) {
        tune(options);
      }
    });
    cluster->wait_leader();
    cluster->run_for(2s);
    ASSERT_EQ(cluster->ask(1, "KV.LEAD"), "OK");
    cluster->run_for(200ms);
    for (std::uint32_t i = 0; i < leaders.size(); ++i) {
      if (leaders[i] != 1) {
        transfer(i + 1, 1, leaders[i]);
      }
    }
    cluster->run_for(200ms);
  }
  void transfer(std::uint32_t partition, std::uint32_t from, std::uint32_t to) {
    cluster->node(from).node->step(Query{NodeId(to),
                                         NodeId(from),
                                         0,
                                         KeyspaceId(),
                                         {PartitionId(partition)},
                                         encode_message(LeadMessage{})},
                                   cluster->now());
  }
  TestClient client(std::uint32_t at) { return {*cluster, at, "0", Door::kCluster}; }
  TextConnections& connections(std::uint32_t at) { return *cluster->node(at).connections; }
  // Node 1 can commit nothing in the partition, and nobody can become its leader.
  void stall(std::uint32_t partition) {
    cluster->deaf = {{NodeId(2), PartitionId(partition)}, {NodeId(3), PartitionId(partition)}};
  }

  std::unique_ptr<TestCluster> cluster;
};

}  // namespace kvorum::node
