// What a node refuses or delays to stay within its memory.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <algorithm>
#include <string>
#include <vector>

#include "node/tests/test_client.h"

namespace kvorum::node::memory_limits_test {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

constexpr const char* kKeysFull = "-OOM keys and partitions cannot move to disk";

std::uint64_t memory_field(TestCluster& cluster, const std::string& name) {
  const auto info = cluster.ask(1, "INFO memory");
  return std::stoull(info.substr(info.find(name + ':') + name.size() + 1));
}

struct KeyMemory : testing::TestWithParam<const char*> {
  static constexpr std::size_t kLimit = std::size_t{8} << 20;

  void SetUp() override {
    cluster.wait_leader();
    cluster.run_for(2s);
  }
  // Returns the number of keys that were accepted.
  int fill(TestClient& client) {
    for (int count = 0; count < 1000; ++count) {
      cluster.run_for(10ms);
      const auto reply = client.ask(fmt::format("SET {}{} v", count, std::string(60'000, 'k')));
      if (reply != "OK") {
        EXPECT_THAT(reply, StartsWith(kKeysFull));
        return count;
      }
    }
    ADD_FAILURE() << "no key was refused";
    return 0;
  }

  TestCluster cluster{1, 1, [](Options& options) { options.key_memory_limit = kLimit; }};
};

TEST_P(KeyMemory, RefusesOnlyWritesThatMayAddAKey) {
  TestClient client(cluster, 1, GetParam());
  ASSERT_EQ(client.ask("SET old 1"), "OK");
  EXPECT_GT(fill(client), 50);
  EXPECT_GE(memory_field(cluster, "used_memory_keys"), kLimit);
  EXPECT_LT(memory_field(cluster, "used_memory_keys"), kLimit + 70'000);
  for (const auto* line : {"SET new 1", "MSET old 2 new 2", "KV.KEYSPACE CREATE more"}) {
    EXPECT_THAT(client.ask(line), StartsWith(kKeysFull)) << line;
  }
  EXPECT_EQ(client.ask("GET old"), "\"1\"");
  for (const auto* line : {"SET old 3", "DEL old", "DEL new", "FLUSHDB"}) {
    EXPECT_THAT(client.ask(line), Not(StartsWith("-"))) << line;
  }
  cluster.run_for(1s);
  EXPECT_EQ(client.ask("SET new 1"), "OK");
}

INSTANTIATE_TEST_SUITE_P(Keyspaces, KeyMemory, testing::Values("main", "fast"));

TEST_F(KeyMemory, LooksInsideTransactionsAndAtTheKeysOfScripts) {
  TestClient client(cluster, 1, "main");
  ASSERT_EQ(client.ask("SET old 1"), "OK");
  fill(client);
  EXPECT_THAT(client.packet({"MULTI", "INCR old", "INCR new", "EXEC"}).back(), HasSubstr("OOM"));
  EXPECT_THAT(client.ask("EVAL return(1) 0"), StartsWith(kKeysFull));
  EXPECT_THAT(client.ask("EVAL return(1) 1 new"), StartsWith(kKeysFull));
  EXPECT_THAT(client.ask("XGROUP CREATE new g $ MKSTREAM"), StartsWith(kKeysFull));
  EXPECT_THAT(client.ask("LMPOP 1 new LEFT"), Not(StartsWith("-")));
  EXPECT_EQ(client.ask("GET old"), "\"1\"");
  EXPECT_THAT(client.packet({"MULTI", "INCR old", "GET new", "EXEC"}).back(), HasSubstr("2"));
  EXPECT_THAT(client.ask("EVAL return(1) 1 old"), Not(StartsWith("-")));
  EXPECT_THAT(client.ask("EVAL_RO return(1) 0"), Not(StartsWith("-")));
}

TEST_F(KeyMemory, RefusesAKeyspaceWhosePartitionsDoNotFit) {
  EXPECT_THAT(cluster.ask(1, "KV.KEYSPACE CREATE wide leaderless partitions=64"),
              StartsWith(kKeysFull));
  EXPECT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE narrow leaderless partitions=4"), "OK");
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
  EXPECT_LT(writer.count(), before + 12);
  EXPECT_EQ(other.ask("GET small"), "\"1\"");
  EXPECT_THAT(other.ask("DEL small"), Not(StartsWith("-")));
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

}  // namespace kvorum::node::memory_limits_test
