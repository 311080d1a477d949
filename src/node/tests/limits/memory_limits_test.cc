// What a node refuses or delays to stay within its memory.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <algorithm>
#include <string>
#include <vector>

#include "node/tests/test_client.h"

namespace kvorum::node::memory_limits_test {

std::uint64_t memory_field(TestCluster& cluster, const std::string& name) {
  const auto info = cluster.ask(1, "INFO memory");
  return std::stoull(info.substr(info.find(name + ':') + name.size() + 1));
}

TEST(LeaderlessWrites, WaitForASlowDiskInsteadOfFillingMemory) {
  TestCluster cluster(1, 1, [](Options& options) { options.memory_budget = 64 << 20; });
  cluster.wait_leader();
  cluster.run_for(2s);
  TestClient writer(cluster, 1);
  TestClient other(cluster, 1);
  ASSERT_EQ(other.ask("SET small 1"), "OK");
  cluster.node(1).disk_held = true;
  const auto before = writer.count();
  for (int i = 0; i < 12; ++i) {
    writer.send(fmt::format("SET k{} {}", i, std::string(1 << 20, 'v')));
    cluster.run_for(5ms);
  }
  EXPECT_EQ(other.ask("GET small"), "\"1\"");
  EXPECT_EQ(other.ask("EXISTS k11"), "0");
  TestClient deleter(cluster, 1);
  deleter.send("DEL small");
  cluster.run_for(5ms);
  EXPECT_EQ(other.ask("GET small"), "nil");
  cluster.node(1).disk_held = false;
  EXPECT_TRUE(cluster.run_until([&] { return writer.count() == before + 12; }));
  EXPECT_EQ(writer.last(), "OK");
}

TEST(ColdReads, ManyClientsTakeTurns) {
  constexpr std::size_t kValueBytes = 1 << 20;
  constexpr int kClients = 24;
  TestCluster cluster(1, 1, [](Options& options) { options.memory_budget = 1; });
  cluster.wait_leader();
  cluster.run_for(2s);
  std::vector<TestClient> clients;
  for (int i = 0; i < kClients; ++i) {
    clients.emplace_back(cluster, 1, "main");
    ASSERT_EQ(clients.back().ask(fmt::format("SET k{} {}", i, std::string(kValueBytes, 'v'))),
              "OK");
  }
  ASSERT_TRUE(cluster.run_until([&] { return memory_field(cluster, "cold_rows") == kClients; }));
  const auto fetched_before = memory_field(cluster, "cold_row_fetches");
  const auto replies_before = clients.front().count();
  for (int i = 0; i < kClients; ++i) {
    clients[i].send(fmt::format("GET k{}", i));
  }
  const auto is_served = [&](const TestClient& client) { return client.count() > replies_before; };
  ASSERT_TRUE(cluster.run_until([&] { return is_served(clients.front()); }));
  EXPECT_LT(std::ranges::count_if(clients, is_served), kClients / 2);
  ASSERT_TRUE(cluster.run_until([&] { return std::ranges::all_of(clients, is_served); }));
  EXPECT_EQ(clients.back().last().size(), kValueBytes + 2);
  EXPECT_EQ(memory_field(cluster, "cold_row_fetches"), fetched_before + kClients);
}

TEST(ColdReads, APipelineWhoseValuesWereEvictedAgainFetchesManyAtOnce) {
  constexpr std::size_t kKeys = 200;
  TestCluster cluster(1, 1, [](Options& options) { options.memory_budget = 1; });
  cluster.wait_leader();
  cluster.run_for(2s);
  TestClient client(cluster, 1, "main");
  for (std::size_t i = 0; i < kKeys; ++i) {
    ASSERT_EQ(client.ask(fmt::format("SET k{} {}", i, std::string(1000, 'v'))), "OK");
  }
  const auto are_cold = [&] { return memory_field(cluster, "cold_rows") == kKeys; };
  ASSERT_TRUE(cluster.run_until(are_cold));
  auto& node = cluster.node(1);
  const auto replies_before = client.count();
  node.connections->full.insert(client.conn());
  for (std::size_t i = 0; i < kKeys; ++i) {
    client.send(fmt::format("GET k{}", i));
  }
  cluster.run_for(100ms);
  ASSERT_TRUE(cluster.run_until(are_cold));

  const auto fetched_before = memory_field(cluster, "cold_row_fetches");
  node.fetches_held = true;
  node.connections->full.erase(client.conn());
  node.node->room(client.conn(), cluster.now());
  cluster.run_for(10ms);
  EXPECT_GE(memory_field(cluster, "cold_row_fetches"), fetched_before + 50);
  node.fetches_held = false;
  EXPECT_TRUE(cluster.run_until([&] { return client.count() == replies_before + kKeys; }));
  EXPECT_EQ(client.last().size(), 1002U);
}

}  // namespace kvorum::node::memory_limits_test
