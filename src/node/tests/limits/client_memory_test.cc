// What the node's own modules charge to client memory, and what they refuse.
#include "node/base/client_memory.h"

#include <gmock/gmock.h>

#include "node/tests/test_client.h"

namespace kvorum::node::client_memory_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

TEST(Charge, ReleasesItsBytesWhenItIsReplacedOrDestroyed) {
  ClientMemory memory;
  {
    const auto account = memory.open_account();
    Charge first(*account, MemoryKind::kInput, 100);
    Charge second(*account, MemoryKind::kOutput, 10);
    first.subtract(30);
    EXPECT_EQ(account->bytes(), 80U);
    second = std::move(first);
    EXPECT_EQ(memory.used(MemoryKind::kOutput), 0U);
    EXPECT_EQ(memory.used(MemoryKind::kInput), 70U);
  }
  EXPECT_EQ(memory.used(), 0U);
}

TEST(ClientAccount, WhatNoConnectionCanFreeLeavesRoomForOthers) {
  ClientMemory memory;
  memory.set_limit(4'000'000);
  const auto account = memory.open_account();
  const Charge peers(memory.shared(), MemoryKind::kPeerSubscriptions, 9'000'000);
  EXPECT_TRUE(account->has_room(1'000'000));
  EXPECT_FALSE(account->has_room(1'000'001));
}

TEST(ClientMemoryLimit, APercentageRefersToTheMemoryBudget) {
  TestCluster cluster(1, 1, [](Options& options) { options.memory_budget = 400'000'000; });
  cluster.wait_leader();
  ASSERT_TRUE(
      cluster.run_until([&] { return cluster.ask(1, "CONFIG SET maxmemory-clients 5%") == "OK"; }));
  EXPECT_EQ(cluster.node(1).connections->memory().limit(), 20'000'000U);
  EXPECT_EQ(cluster.ask(1, "CONFIG GET maxmemory-clients"), R"(["maxmemory-clients" "5%"])");
}

class ClientMemoryTest : public testing::Test {
 protected:
  ClientMemoryTest() : admin_((cluster_.wait_leader(), cluster_), 1, "main") {
    EXPECT_TRUE(
        cluster_.run_until([&] { return admin_.ask("CONFIG SET maxmemory-clients 1mb") == "OK"; }));
  }

  ClientMemory& memory(std::uint32_t node) { return cluster_.node(node).connections->memory(); }
  static std::string names(const std::string& prefix, int count) {
    std::string all;
    for (int i = 0; i < count; ++i) {
      all += " " + prefix + std::to_string(i);
    }
    return all;
  }

  TestCluster cluster_{3};
  TestClient admin_;
};

TEST_F(ClientMemoryTest, TheSettingAppliesToAllNodesAndSurvivesARestart) {
  cluster_.run_for(1s);
  cluster_.crash(2);
  cluster_.start(2);
  EXPECT_TRUE(cluster_.run_until([&] { return memory(2).limit() == 1 << 20; }));
  cluster_.wait_leader();
  EXPECT_EQ(admin_.ask("CONFIG GET maxmemory-clients"), "[\"maxmemory-clients\" \"1048576\"]");
  EXPECT_THAT(admin_.ask("CONFIG SET maxmemory-clients x%"), HasSubstr("must be a memory value"));
  EXPECT_THAT(admin_.ask("CONFIG SET maxmemory-clients 101%"), HasSubstr("or equal to 100"));
  EXPECT_EQ(admin_.ask("CONFIG SET maxmemory-clients default"), "OK");
  EXPECT_EQ(memory(3).limit(), SIZE_MAX);
}

TEST_F(ClientMemoryTest, WhatWouldStayInMemoryIsRefused) {
  const std::string large(900'000, 'x');
  for (const auto& line :
       {"CLIENT SETNAME " + large, "CLIENT SETINFO LIB-NAME " + large, "HELLO 2 SETNAME " + large,
        "CLIENT TRACKING ON BCAST PREFIX " + large, "SUBSCRIBE" + names("channel", 5000),
        "PSUBSCRIBE " + std::string(40'000, '?'), "BLPOP" + names("list", 5000) + " 0"}) {
    EXPECT_THAT(admin_.ask(line), StartsWith("-OOM client memory")) << line.substr(0, 30);
  }
  EXPECT_EQ(memory(1).refusals(), 7U);
  EXPECT_EQ(memory(1).used(), memory(1).used(MemoryKind::kConnections));
}

TEST_F(ClientMemoryTest, ARefusedWatchOrCommandAbortsTheTransaction) {
  EXPECT_THAT(admin_.packet({"WATCH" + names("key", 8000), "MULTI", "SET a 1", "EXEC"}),
              ElementsAre(StartsWith("-OOM"), "OK", "QUEUED", "nil"));
  EXPECT_THAT(admin_.packet({"MULTI", "SET a 1", "SET b " + std::string(900'000, 'x'), "EXEC"}),
              ElementsAre("OK", "QUEUED", StartsWith("-OOM"), StartsWith("-EXECABORT")));
  EXPECT_EQ(admin_.ask("EXISTS a"), "0");
}

TEST_F(ClientMemoryTest, SubscriptionsAtOtherNodesAreChargedAndShareTheLimit) {
  TestClient first(cluster_, 2, "main");
  TestClient second(cluster_, 3, "main");
  first.send("PSUBSCRIBE" + names("user:*:", 2000));
  ASSERT_TRUE(
      cluster_.run_until([&] { return memory(3).used(MemoryKind::kPeerSubscriptions) > 0; }));
  EXPECT_EQ(memory(3).used(MemoryKind::kPeerSubscriptions) / 2000, 80U);
  EXPECT_THAT(second.ask("PSUBSCRIBE" + names("item:*:", 2500)), StartsWith("-OOM"));
  cluster_.node(2).node->disconnect(first.conn());
  EXPECT_TRUE(cluster_.run_until([&] {
    return memory(2).used() == 0 && memory(3).used(MemoryKind::kPeerSubscriptions) == 0;
  }));
}

TEST_F(ClientMemoryTest, ADisconnectReleasesLeaderlessResultsThatWereNotRead) {
  ASSERT_EQ(admin_.ask("KV.KEYSPACE CREATE loose leaderless"), "OK");
  TestClient client(cluster_, 2, "loose");
  ASSERT_EQ(client.ask("SET k " + std::string(50'000, 'v')), "OK");
  cluster_.node(2).connections->full.insert(client.conn());
  client.send("KV.AT all GET k");
  ASSERT_TRUE(cluster_.run_until([&] { return memory(2).used(MemoryKind::kRequests) > 50'000; }));
  cluster_.node(2).node->disconnect(client.conn());
  EXPECT_EQ(memory(2).used(), 0U);
}

TEST_F(ClientMemoryTest, ALargeLeaderlessValueIsNotReadForAClientThatTakesNoReplies) {
  ASSERT_EQ(admin_.ask("KV.KEYSPACE CREATE loose leaderless"), "OK");
  TestClient client(cluster_, 2, "loose");
  ASSERT_EQ(client.ask("SET k " + std::string(100'000, 'v')), "OK");
  cluster_.node(2).connections->full.insert(client.conn());
  client.send("KV.AT all GET k");
  cluster_.run_for(200ms);
  EXPECT_LT(memory(2).used(MemoryKind::kRequests), 10'000U);
  EXPECT_EQ(TestClient(cluster_, 2, "loose").ask("KV.AT all GET k").size(), 100'002U);
}

TEST_F(ClientMemoryTest, ALargeLocalLeaderlessReadWaitsWhileMemoryIsShort) {
  ASSERT_EQ(admin_.ask("KV.KEYSPACE CREATE loose leaderless"), "OK");
  TestClient client(cluster_, 2, "loose");
  ASSERT_EQ(client.ask("SET k " + std::string(100'000, 'v')), "OK");
  const Charge others(memory(2).shared(), MemoryKind::kOutput, 900'000);
  cluster_.node(2).connections->full.insert(client.conn());
  client.send("KV.AT eventual GET k");
  cluster_.run_for(200ms);
  EXPECT_LT(client.last().size(), 100U);
  EXPECT_EQ(TestClient(cluster_, 2, "loose").ask("KV.AT eventual GET k").size(), 100'002U);
}

}  // namespace
}  // namespace kvorum::node::client_memory_test
