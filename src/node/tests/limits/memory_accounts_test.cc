// Databases share the memory for work in progress, and whatever a node keeps is limited in bytes.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <algorithm>
#include <string>
#include <vector>

#include "dynamo/core.h"
#include "kv/machine/machine.h"
#include "node/features/pubsub/pending_records.h"
#include "node/tests/test_client.h"

namespace kvorum::node::memory_accounts_test {

using testing::HasSubstr;
using testing::StartsWith;

constexpr std::size_t kMega = std::size_t{1} << 20;

std::uint64_t memory_field(TestCluster& cluster, const std::string& name, std::uint32_t node = 1) {
  const auto info = cluster.ask(node, "INFO memory");
  return std::stoull(info.substr(info.find(name + ':') + name.size() + 1));
}

// All values move to disk, and work memory is 16 MiB.
struct SharedWorkMemory : testing::Test {
  void SetUp() override {
    cluster.wait_leader();
    cluster.run_for(2s);
  }
  TestClient with_string(const std::string& keyspace, std::size_t bytes) {
    TestClient client(cluster, 1, keyspace);
    cluster.send(1, client.conn(), {"SET", "k", std::string(bytes, 'v')});
    cluster.run_for(3s);
    EXPECT_EQ(client.last(), "OK");
    return client;
  }
  TestClient with_list(const std::string& keyspace) {
    TestClient client(cluster, 1, keyspace);
    std::vector<std::string> push = {"RPUSH", "list"};
    push.resize(102, std::string(kMega / 10, 'v'));
    cluster.send(1, client.conn(), push);
    cluster.run_for(3s);
    EXPECT_EQ(client.last(), "100");
    return client;
  }
  // The number of reads from disk that have started, and that the disk then holds.
  std::size_t start(TestClient& client, const std::string& line) {
    cluster.node(1).fetches_held = true;
    client.send(line);
    cluster.run_for(20ms);
    return cluster.node(1).fetches.size();
  }
  // All but the EXEC of a transaction that writes, and returns the list.
  static void queue_transaction(TestClient& client) {
    client.packet({"MULTI", "INCR n", "LRANGE list 0 -1"});
  }
  std::string ask(const std::string& keyspace, const std::string& line) {
    return TestClient(cluster, 1, keyspace).ask(line);
  }
  bool is_idle() {
    return cluster.run_until([&] { return !cluster.node(1).node->uses_work_memory(); }, 1s);
  }
  bool receives(const TestClient& client, std::size_t bytes) {
    cluster.node(1).fetches_held = false;
    return cluster.run_until([&] { return client.last().size() >= bytes; }, 2s);
  }

  TestCluster cluster{1, 1, [](Options& options) {
                        options.memory_budget = 1;
                        options.databases = 3;
                        options.checkpoint_interval = 500ms;
                      }};
};

// Twelve cold values of 4 MiB, on a node with a budget of as much as one.
struct FetchedValues : testing::Test {
  static constexpr std::size_t kValues = 12;

  void SetUp() override {
    cluster.wait_leader();
    cluster.run_for(2s);
    conn = cluster.connect(1);
    for (std::size_t i = 0; i < kValues; ++i) {
      cluster.send(1, conn, {"SET", std::to_string(i), Bytes(4 * kMega, 'v')});
      cluster.run_for(1s);
    }
  }
  void read_all() {
    conn = cluster.connect(1);
    for (std::size_t i = 0; i < kValues; ++i) {
      cluster.send(1, conn, {"GETRANGE", std::to_string(i), "0", "0"});
    }
  }
  bool has_read_all() {
    return cluster.run_until(
        [&] {
          peak = std::max(peak, cluster.node(1).node->machine(PartitionId(1))->memory_bytes());
          return cluster.replies(1, conn) == std::vector<std::string>(kValues, "\"v\"");
        },
        1s);
  }

  TestCluster cluster{1, 1, [](Options& options) {
                        options.memory_budget = options.key_memory_limit = 4 * kMega;
                        options.checkpoint_interval = 500ms;
                      }};
  ConnId conn;
  std::size_t peak = 0;
};

TEST_F(FetchedValues, DoNotPileUpDuringACheckpoint) {
  cluster.node(1).ingests_held = true;
  cluster.send(1, conn, {"SET", "changed", Bytes(kMega / 2, 'v')});
  ASSERT_TRUE(cluster.run_until([&] { return !cluster.node(1).ingests.empty(); }));
  read_all();
  EXPECT_FALSE(has_read_all());
  cluster.node(1).ingests_held = false;
  EXPECT_TRUE(has_read_all());
  EXPECT_LT(peak, 30 * kMega);
}

TEST_F(FetchedValues, DoNotPileUpAmongManyKeys) {
  std::vector<std::string> set = {"MSET"};
  for (int i = 0; i < 30'000; ++i) {
    set.insert(set.end(), {"k" + std::to_string(i), "v"});
  }
  cluster.send(1, conn, set);
  cluster.run_for(3s);
  read_all();
  EXPECT_TRUE(has_read_all());
  EXPECT_LT(peak, 20 * kMega);
}

TEST_F(SharedWorkMemory, LongRepliesOfSeveralDatabasesTakeTurns) {
  auto first = with_list("0");
  auto second = with_list("1");
  EXPECT_EQ(start(first, "LRANGE list 0 -1"), 1U);
  EXPECT_EQ(start(second, "LRANGE list 0 -1"), 1U);
  EXPECT_GT(memory_field(cluster, "used_memory_work"), 19 * kMega);
  EXPECT_EQ(TestClient(cluster, 1, "1").ask("SET other 1"), "OK") << "a waiting read locks nothing";
  EXPECT_TRUE(receives(first, 10 * kMega));
  EXPECT_TRUE(receives(second, 10 * kMega));
  EXPECT_FALSE(cluster.node(1).node->uses_work_memory());
}

TEST_F(SharedWorkMemory, ATransactionWaitsForItsTurnAndGetsItsWholeReply) {
  auto first = with_list("0");
  auto second = with_list("1");
  start(first, "LRANGE list 0 -1");
  second.packet({"MULTI", "LLEN list", "LRANGE list 0 -1"});
  EXPECT_EQ(start(second, "EXEC"), 1U);
  EXPECT_TRUE(receives(second, 10 * kMega));
}

TEST_F(SharedWorkMemory, AShortRangeOfALargeValueDoesNotWait) {
  auto first = with_list("0");
  TestClient second(cluster, 1, "1");
  for (int i = 1; i <= 100; ++i) {
    cluster.send(1, second.conn(), {"XADD", "s", std::to_string(i), "f", Bytes(kMega / 10, 'v')});
  }
  cluster.run_for(3s);
  start(first, "LRANGE list 0 -1");
  EXPECT_EQ(start(second, "XRANGE s 50 50"), 2U);
  EXPECT_TRUE(receives(second, kMega / 10));
}

TEST_F(SharedWorkMemory, AReadThatEndsWhileItWaitsLeavesTheQueue) {
  auto first = with_list("0");
  auto closed = with_list("1");
  TestClient late(cluster, 1, "1");
  start(first, "LRANGE list 0 -1");
  start(closed, "LRANGE list 0 -1");
  cluster.node(1).node->disconnect(closed.conn());
  EXPECT_THAT(late.ask("LRANGE list 0 -1"), StartsWith("-TIMEOUT the read waited for memory"));
  cluster.node(1).fetches_held = false;
  EXPECT_TRUE(cluster.run_until([&] { return !cluster.node(1).node->uses_work_memory(); }));
}

TEST_F(SharedWorkMemory, AScriptWaitsBeforeItFetchesMuch) {
  auto first = with_list("0");
  auto second = with_list("1");
  start(first, "LRANGE list 0 -1");
  EXPECT_EQ(start(second, "EVAL_RO return(redis.call('LRANGE',KEYS[1],0,-1)) 1 list"), 1U);
  EXPECT_TRUE(receives(second, 10 * kMega));
}

TEST_F(SharedWorkMemory, ALeaderlessFetchWaitsForItsTurn) {
  auto first = with_string("0", 5 * kMega);
  auto second = with_string("fast", 5 * kMega);
  start(first, "GET k");
  EXPECT_EQ(start(second, "GET k"), 1U);
  EXPECT_EQ(second.last().size(), 2U);
  EXPECT_TRUE(receives(second, 5 * kMega));
  EXPECT_TRUE(receives(first, 5 * kMega));
  EXPECT_FALSE(cluster.node(1).node->uses_work_memory());
}

TEST_F(SharedWorkMemory, ALongScriptDoesNotDelayReadsOfOtherDatabases) {
  auto small = with_string("0", 3 * kMega);
  auto large = with_list("1");
  TestClient runner(cluster, 1, "2");
  cluster.send(
      1, runner.conn(),
      {"EVAL", "local held = string.rep(string.rep('x', 1e4), 1700) while true do end", "0"});
  ASSERT_TRUE(
      cluster.run_until([&] { return memory_field(cluster, "used_memory_work") > 16 * kMega; }));
  small.send("GET k");
  large.send("LRANGE list 0 -1");
  EXPECT_TRUE(receives(small, 3 * kMega));
  EXPECT_TRUE(receives(large, 10 * kMega));
  EXPECT_EQ(runner.last(), "OK") << "it is still running";
}

TEST_F(SharedWorkMemory, WritesWithLongRepliesTakeTurnsInTheOrderOfTheirConnection) {
  auto first = with_list("0");
  auto second = with_list("1");
  queue_transaction(first);
  queue_transaction(second);
  const auto of_first = start(first, "EXEC");
  EXPECT_GT(of_first, 0U);
  const auto before = second.count();
  EXPECT_EQ(start(second, "EXEC"), of_first);
  second.send("INCR n");
  second.send("GET n");
  EXPECT_EQ(ask("1", "SET other 1"), "OK") << "a waiting write delays no other client";
  EXPECT_EQ(ask("1", "EXISTS n"), "0");
  EXPECT_TRUE(receives(first, 10 * kMega));
  ASSERT_TRUE(cluster.run_until([&] { return second.count() == before + 3; }));
  const auto& replies = cluster.replies(1, second.conn());
  EXPECT_GT(replies[before].size(), 10 * kMega);
  EXPECT_EQ(replies[before + 1], "2");
  EXPECT_EQ(replies[before + 2], "\"2\"");
  EXPECT_TRUE(is_idle());
}

TEST_F(SharedWorkMemory, AWriteBehindAnotherWriteOfItsConnectionGetsItsTurn) {
  auto first = with_list("0");
  auto second = with_list("1");
  start(first, "LRANGE list 0 -1");
  second.send("SET other 1");
  EXPECT_EQ(start(second, "LPOP list 100"), 1U);
  EXPECT_EQ(second.last(), "OK");
  EXPECT_TRUE(receives(second, 10 * kMega));
}

TEST_F(SharedWorkMemory, AWriteThatWaitsInVainHasNoEffect) {
  auto first = with_list("0");
  auto second = with_list("1");
  start(first, "LRANGE list 0 -1");
  queue_transaction(second);
  EXPECT_THAT(second.ask("EXEC"), StartsWith("-OOM the write waited for memory"));
  cluster.node(1).fetches_held = false;
  EXPECT_TRUE(is_idle());
  EXPECT_EQ(second.ask("EXISTS n"), "0");
}

TEST_F(SharedWorkMemory, AWriteThatIsNotCommittedGivesUpItsTurn) {
  auto first = with_list("0");
  auto second = with_list("1");
  queue_transaction(first);
  cluster.node(1).disk_held = true;
  const auto prefetched = start(first, "EXEC");
  EXPECT_EQ(start(second, "LRANGE list 0 -1"), prefetched);
  EXPECT_TRUE(receives(second, 10 * kMega));
  cluster.node(1).disk_held = false;
  EXPECT_TRUE(receives(first, 10 * kMega));
}

TEST_F(SharedWorkMemory, WritesWhoseRepliesTurnOutShortShareALogEntry) {
  std::vector<TestClient> clients(1, TestClient(cluster, 1, "0"));
  for (int i = 1; i <= 100; ++i) {
    cluster.send(1, clients[0].conn(),
                 {"XADD", "s", fmt::format("1700000000000-{}", i), "f", Bytes(kMega / 10, 'v')});
  }
  cluster.run_for(3s);
  clients[0].packet({"MULTI", "INCR n", "XRANGE s 1700000000000-50 1700000000000-50", "EXEC"});
  while (clients.size() < 20) {
    clients.emplace_back(cluster, 1, "0");
  }
  for (auto& client : clients) {
    client.packet({"MULTI", "INCR n", "XRANGE s 1700000000000-50 1700000000000-50"});
  }
  const auto& machine = *cluster.node(1).node->machine(PartitionId(1));
  const auto before = machine.applied().value();
  for (auto& client : clients) {
    client.send("EXEC");
  }
  ASSERT_TRUE(receives(clients.back(), kMega / 10));
  EXPECT_THAT(clients.back().last(), StartsWith("[21"));
  EXPECT_LT(machine.applied().value() - before, 10U);
}

TEST_F(SharedWorkMemory, ATransactionOnShortValuesIsProposedWhileItsPartitionIsLocked) {
  auto reader = with_list("0");
  TestClient writer(cluster, 1, "0");
  writer.packet({"MULTI", "INCR n", "GET n"});
  start(reader, "LRANGE list 0 -1");
  ASSERT_TRUE(cluster.node(1).node->machine(PartitionId(1))->is_locked());
  cluster.node(1).disk_held = true;
  ASSERT_TRUE(cluster.node(1).jobs.empty());
  start(writer, "EXEC");
  EXPECT_FALSE(cluster.node(1).jobs.empty());
  cluster.node(1).disk_held = false;
  EXPECT_TRUE(receives(reader, 10 * kMega));
  EXPECT_TRUE(cluster.run_until([&] { return writer.last().starts_with("[1"); }));
}

TEST_F(SharedWorkMemory, AScriptJustBeforeAWriteWaitsForItsTurn) {
  auto first = with_list("0");
  auto second = with_list("1");
  start(first, "LRANGE list 0 -1");
  const auto before = second.count();
  second.send("EVAL_RO return#redis.call('LRANGE',KEYS[1],0,-1) 1 list");
  EXPECT_EQ(start(second, "SET other 1"), 1U);
  cluster.node(1).fetches_held = false;
  ASSERT_TRUE(cluster.run_until([&] { return second.count() == before + 2; }));
  EXPECT_EQ(cluster.replies(1, second.conn())[before], "100");
}

TEST_F(SharedWorkMemory, AScriptWithUndeclaredKeysJustBeforeAWriteWaitsForItsTurn) {
  auto first = with_list("0");
  auto second = with_list("1");
  start(first, "LRANGE list 0 -1");
  const auto before = second.count();
  second.send("SET before 1");
  second.send("EVAL_RO return#redis.call('LRANGE','list',0,-1) 0");
  EXPECT_EQ(start(second, "SET after 1"), 1U);
  cluster.node(1).fetches_held = false;
  ASSERT_TRUE(cluster.run_until([&] { return second.count() == before + 3; }));
  EXPECT_EQ(cluster.replies(1, second.conn())[before + 1], "100");
}

TEST_F(SharedWorkMemory, AWriteWaitsForItsTurnIfAnUnappliedWriteAddsItsData) {
  auto first = with_list("0");
  TestClient pusher(cluster, 1, "1");
  TestClient popper(cluster, 1, "1");
  start(first, "LRANGE list 0 -1");
  for (int i = 0; i < 50; ++i) {
    cluster.send(1, pusher.conn(), {"RPUSH", "new", Bytes(kMega / 10, 'v')});
  }
  EXPECT_THAT(popper.ask("LPOP new 50"), StartsWith("-OOM the write waited for memory"));
  EXPECT_EQ(pusher.last(), "50");
}

TEST_F(SharedWorkMemory, ATransactionThatReturnsWhatItHasRenamedWaitsForItsTurn) {
  auto first = with_list("0");
  auto second = with_list("1");
  start(first, "LRANGE list 0 -1");
  second.packet({"MULTI", "RENAME list taken", "LRANGE taken 0 -1"});
  EXPECT_THAT(second.ask("EXEC"), StartsWith("-OOM the write waited for memory"));
  EXPECT_EQ(second.ask("EXISTS taken"), "0");
}

TEST(ColdScript, OneLimitCoversItsFetchedDataLuaObjectsAndReply) {
  TestCluster cluster(1, 1, [](Options& options) {
    options.memory_budget = 1;
    options.kv.command_memory_bytes = 25 * kMega;
    options.checkpoint_interval = 500ms;
  });
  cluster.wait_leader();
  cluster.run_for(2s);
  TestClient client(cluster, 1, "main");
  for (int i = 0; i < 100; ++i) {  // equal elements would be one Lua string
    cluster.send(1, client.conn(), {"RPUSH", "list", std::to_string(i) + Bytes(kMega / 10, 'v')});
  }
  for (const std::string eval : {"EVAL_RO", "EVAL"}) {
    cluster.run_for(3s);  // the list moves to disk
    EXPECT_THAT(client.ask(eval + " return(redis.call('LRANGE','list',0,-1)) 0").substr(0, 100),
                HasSubstr("this command needs more than 26214400 bytes"));
  }
  EXPECT_GT(client.ask("EVAL_RO return(redis.call('LRANGE','list',0,49)) 0").size(), 4 * kMega);
  EXPECT_GT(client.ask("LRANGE list 0 -1").size(), 10 * kMega);
}

TEST_F(SharedWorkMemory, ABlockingPopWaitsForItsTurn) {
  auto first = with_list("0");
  auto second = with_list("1");
  start(first, "LRANGE list 0 -1");
  EXPECT_THAT(second.ask("BLMPOP 0 1 list LEFT COUNT 100"),
              StartsWith("-OOM the write waited for memory"));
  second.send("BLMPOP 0 1 list LEFT COUNT 100");
  EXPECT_TRUE(receives(second, 10 * kMega));
  EXPECT_TRUE(is_idle());
}

TEST(LockedReplica, APopThatItsLeaderGrantsMeanwhileWaitsForItsTurn) {
  TestCluster cluster(3, 1, [](Options& options) {
    options.memory_budget = 1;
    options.databases = 3;
    options.checkpoint_interval = 500ms;
  });
  cluster.wait_leader();
  cluster.run_for(2s);
  std::vector<std::string> push = {"RPUSH", "list"};
  push.resize(102, std::string(kMega / 10, 'v'));
  for (const auto* keyspace : {"main", "1"}) {
    cluster.send(1, TestClient(cluster, 1, keyspace).conn(), push);
    cluster.run_for(3s);
  }
  const auto follower = cluster.leader() % 3 + 1;
  TestClient reader(cluster, follower, "1");
  TestClient runner(cluster, follower, "main");
  TestClient popper(cluster, follower, "main");
  cluster.node(follower).fetches_held = true;
  reader.send("LRANGE list 0 -1");
  cluster.send(follower, runner.conn(), {"EVAL_RO", "while true do end", "0"});
  cluster.run_for(50ms);
  const auto before = popper.count();
  popper.send("BLMPOP 0 1 list LEFT COUNT 100");
  cluster.run_for(200ms);
  ASSERT_EQ(cluster.ask(follower, "SCRIPT KILL"), "OK");
  ASSERT_TRUE(cluster.run_until([&] { return popper.count() > before; }, 20s));
  EXPECT_THAT(popper.last().substr(0, 100), StartsWith("-OOM the write waited for memory"));
}

TEST_F(SharedWorkMemory, ATransactionWithAShortRangeOfALargeCollectionDoesNotWait) {
  auto first = with_list("0");
  TestClient second(cluster, 1, "1");
  for (int i = 1; i <= 100; ++i) {
    const auto number = std::to_string(i);
    cluster.send(1, second.conn(), {"XADD", "s", number, "f", Bytes(kMega / 10, 'v')});
    cluster.send(1, second.conn(), {"ZADD", "z", number, number + Bytes(kMega / 10, 'v')});
  }
  cluster.run_for(5s);
  start(first, "LRANGE list 0 -1");
  second.packet({"MULTI", "INCR n", "XRANGE s 50 51", "XREVRANGE s 51 50", "XREAD STREAMS s 98",
                 "ZRANGEBYSCORE z (50 52", "ZRANGE z 52 50 BYSCORE REV",
                 "ZRANGEBYSCORE z -inf +inf LIMIT 0 2"});
  EXPECT_GT(start(second, "EXEC"), 1U);
  EXPECT_TRUE(receives(second, kMega));
}

TEST_F(SharedWorkMemory, ATransactionWithALongRangeOfScoresWaits) {
  auto first = with_list("0");
  TestClient second(cluster, 1, "1");
  for (int i = 1; i <= 100; ++i) {
    const auto number = std::to_string(i);
    cluster.send(1, second.conn(), {"ZADD", "z", number, number + Bytes(kMega / 10, 'v')});
  }
  cluster.run_for(3s);
  start(first, "LRANGE list 0 -1");
  second.packet({"MULTI", "INCR n", "ZRANGE z 90 11 BYSCORE REV"});
  EXPECT_THAT(second.ask("EXEC"), StartsWith("-OOM the write waited for memory"));
}

TEST_F(SharedWorkMemory, AScriptGetsAllOfAReplyThatIsFreedInParts) {
  auto client = with_list("0");
  cluster.send(1, client.conn(),
               {"EVAL_RO",
                "local n = 0 for _, v in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do "
                "if v == string.rep('v', 104857) then n = n + 1 end end return n",
                "1", "list"});
  const auto before = client.count();
  ASSERT_TRUE(cluster.run_until([&] { return client.count() > before; }));
  EXPECT_EQ(client.last(), "100");
}

TEST_F(SharedWorkMemory, AScriptWaitsWithoutItsLockAndTakesEffectOnce) {
  auto first = with_list("0");
  TestClient second(cluster, 1, "1");
  start(first, "LRANGE list 0 -1");
  start(second, "EVAL redis.call('INCR','n')return(string.rep(string.rep('x',1e4),1e3)) 0");
  EXPECT_EQ(ask("1", "EXISTS n"), "0");
  EXPECT_EQ(second.last(), "OK") << "it is still waiting";
  EXPECT_TRUE(receives(second, 10'000'000));
  EXPECT_EQ(second.ask("GET n"), "\"1\"");
  EXPECT_TRUE(is_idle());
}

TEST_F(SharedWorkMemory, AScriptThatWaitsInVainFailsBeforeTheWritesBehindIt) {
  auto first = with_list("0");
  auto second = with_list("1");
  start(first, "LRANGE list 0 -1");
  start(second, "EVAL redis.call('INCR','n')return#redis.call('LRANGE','list',0,-1) 0");
  EXPECT_EQ(ask("1", "INCR n"), "1");
  EXPECT_THAT(second.last(), StartsWith("-OOM the script waited for memory"));
  cluster.node(1).fetches_held = false;
  EXPECT_TRUE(is_idle());
}

TEST_F(SharedWorkMemory, ManyLargeReadsDoNotTimeOutWhileTheQueueAdvances) {
  std::vector<TestClient> clients = {with_list("0"), with_list("1"), with_list("2")};
  while (clients.size() < 12) {
    clients.emplace_back(cluster, 1, std::to_string(clients.size() % 3));
  }
  for (auto& client : clients) {
    start(client, "LRANGE list 0 -1");
  }
  const auto started = cluster.now().mono;
  auto next_fetch = started;
  const auto is_served = [](const TestClient& client) { return client.last().size() > 10 * kMega; };
  EXPECT_TRUE(cluster.run_until(
      [&] {
        cluster.node(1).fetches_held = cluster.now().mono < next_fetch;
        next_fetch += cluster.node(1).fetches_held ? 0s : 2s;
        return std::ranges::all_of(clients, is_served);
      },
      200s));
  EXPECT_GT(cluster.now().mono - started, 30s);
}

struct KeptData : testing::Test {
  void SetUp() override {
    cluster.wait_leader();
    cluster.run_for(2s);
  }

  TestCluster cluster{3, 1, [](Options& options) { options.memory_budget = 40 * kMega; }};
};

TEST_F(KeptData, TheConflictListIsLimitedAndCountsTowardsTheBudget) {
  TestClient one(cluster, 1);
  TestClient two(cluster, 2);
  const auto before = memory_field(cluster, "used_memory_dataset");
  for (int i = 0; i < 20; ++i) {
    cluster.send(1, one.conn(), {"SET", "page", Bytes(kMega / 2, 'a')});
    cluster.send(2, two.conn(), {"SET", "page", Bytes(kMega / 2, 'b')});
    cluster.run_for(50ms);
  }
  ASSERT_GT(cluster.node(1).node->leaderless()->stats().conflicts, 10U);
  const auto listed = one.ask("KV.CONFLICTS").size();
  EXPECT_GT(listed, 3 * kMega);
  EXPECT_LT(listed, 4 * kMega);
  EXPECT_GT(memory_field(cluster, "used_memory_dataset"), before + listed);
}

TEST_F(KeptData, UnacknowledgedMessagesAreLimitedAndCountAsWorkMemory) {
  TestClient subscriber(cluster, 2, "main");
  ASSERT_THAT(subscriber.ask("SUBSCRIBE news"), HasSubstr("subscribe"));
  cluster.intercept = [](const Query& query) { return query.command.size() >= kMega; };
  std::uint64_t peak = 0;
  for (int i = 0; i < 12; ++i) {
    cluster.send(1, cluster.connect(1), {"PUBLISH", "news", Bytes(4 * kMega, 'm')});
    cluster.run_for(1ms);
    peak = std::max(peak, memory_field(cluster, "used_memory_work"));
  }
  EXPECT_GE(peak, 4 * kMega);
  EXPECT_LT(peak, 37 * kMega);
}

TEST_F(KeptData, ForwardedWritesBehindAScriptCountAsWorkMemory) {
  const auto leader = cluster.leader();
  TestClient runner(cluster, leader, "main");
  TestClient writer(cluster, leader % 3 + 1, "main");
  cluster.send(leader, runner.conn(), {"EVAL", "while true do end", "0"});
  cluster.run_for(10ms);
  writer.send("APPEND k " + Bytes(500'000, 'v'));
  cluster.run_for(150ms);
  EXPECT_GT(memory_field(cluster, "used_memory_work", leader), 500'000U);
  ASSERT_EQ(cluster.ask(leader, "SCRIPT KILL"), "OK");
  cluster.run_for(1s);
  EXPECT_EQ(writer.last(), "500000");
  EXPECT_LT(memory_field(cluster, "used_memory_work", leader), 500'000U);
}

TEST_F(KeptData, ALongReplyCountsAsWorkMemoryUntilItsCommandIsApplied) {
  const auto follower = cluster.leader() % 3 + 1;
  TestClient client(cluster, follower, "main");
  cluster.deaf.insert({NodeId(follower), PartitionId(1)});
  client.send("EVAL return(string.rep('x',5e5)) 0");
  cluster.run_for(100ms);
  EXPECT_GT(memory_field(cluster, "used_memory_work", follower), 500'000U);
  cluster.deaf.clear();
  cluster.run_for(2s);
  EXPECT_GT(client.last().size(), 500'000U);
  EXPECT_LT(memory_field(cluster, "used_memory_work", follower), 500'000U);
}

TEST(PendingRecords, TheyCountAsClientMemoryUntilTheyAreTaken) {
  ClientMemory memory;
  PendingRecords pending(memory, 1000);
  pending.add({RelayRecord::Type::kMessage, TopicKind::kChannel, "news", Bytes(1000, 'm')});
  EXPECT_TRUE(pending.is_full());
  EXPECT_GT(memory.used(MemoryKind::kOutput), 1000U);
  pending.take();
  EXPECT_EQ(memory.used(MemoryKind::kOutput), 0U);
}

TEST_F(KeptData, StoredOnceRepliesStopNewClientsButNoRetry) {
  TestClient client(cluster, 1, "main");
  ASSERT_EQ(client.ask("SET k " + Bytes(4 * kMega, 'v')), "OK");
  for (int id = 1; id <= 4; ++id) {
    ASSERT_EQ(client.ask(fmt::format("KV.ONCE OPEN {}", id)), std::to_string(id));
    ASSERT_GT(client.ask(fmt::format("KV.ONCE {} 1 GETEX k EX 1000", id)).size(), 4 * kMega);
  }
  EXPECT_THAT(client.ask("KV.ONCE OPEN 5"), StartsWith("-OOM the stored KV.ONCE replies"));
  EXPECT_EQ(client.ask("KV.ONCE OPEN 1"), "1");
  EXPECT_GT(client.ask("KV.ONCE 1 1 GETEX k EX 1000").size(), 4 * kMega);
  EXPECT_EQ(client.ask("KV.ONCE CLOSE 1"), "1");
  EXPECT_EQ(client.ask("KV.ONCE OPEN 5"), "5");
}

TEST_F(KeptData, StoredOnceRepliesStopOnlyTheLongRepliesOfOpenClients) {
  TestClient client(cluster, 1, "main");
  ASSERT_EQ(client.ask("SET k " + Bytes(4 * kMega, 'v')), "OK");
  ASSERT_EQ(client.ask("RPUSH l " + Bytes(kMega, 'v')), "1");
  for (int id = 1; id <= 5; ++id) {
    ASSERT_EQ(client.ask(fmt::format("KV.ONCE OPEN {}", id)), std::to_string(id));
  }
  for (int id = 1; id <= 4; ++id) {
    ASSERT_GT(client.ask(fmt::format("KV.ONCE {} 1 GETEX k PERSIST", id)).size(), 4 * kMega);
  }
  const auto is_refused = StartsWith("-OOM the stored KV.ONCE replies");
  EXPECT_THAT(client.ask("KV.ONCE 5 1 GETDEL k"), is_refused);
  EXPECT_THAT(client.ask("KV.ONCE 5 2 LPOP l"), is_refused);
  EXPECT_THAT(client.ask("KV.ONCE 5 3 EVAL return(1) 0"), is_refused);
  EXPECT_EQ(client.ask("EXISTS k l"), "2");
  EXPECT_EQ(client.ask("KV.ONCE 5 4 INCR n"), "1");
  EXPECT_GT(client.ask("KV.ONCE 4 2 GETEX k PERSIST").size(), 4 * kMega)
      << "it replaces its own reply";
  EXPECT_EQ(client.ask("KV.ONCE CLOSE 1"), "1");
  EXPECT_GT(client.ask("KV.ONCE 5 5 LPOP l").size(), kMega);
}

TEST_F(KeptData, AnOnceRetryGetsItsReplyAtTheLimit) {
  TestClient client(cluster, 1, "main");
  ASSERT_EQ(client.ask("SET k " + Bytes(4 * kMega, 'v')), "OK");
  for (int id = 1; id <= 5; ++id) {
    ASSERT_EQ(client.ask(fmt::format("KV.ONCE OPEN {}", id)), std::to_string(id));
  }
  const std::string increment = "KV.ONCE 5 1 EVAL return(redis.call('INCR','n')) 0";
  ASSERT_EQ(client.ask(increment), "1");
  for (int id = 1; id <= 4; ++id) {
    ASSERT_GT(client.ask(fmt::format("KV.ONCE {} 1 GETEX k PERSIST", id)).size(), 4 * kMega);
  }
  EXPECT_EQ(TestClient(cluster, 2, "main").ask(increment), "1");
  EXPECT_EQ(client.ask("INCR n"), "2");
}

TEST_F(KeptData, OnceRepliesCountBeforeTheyAreStored) {
  TestClient client(cluster, 1, "main");
  ASSERT_EQ(client.ask("SET k " + Bytes(4 * kMega, 'v')), "OK");
  for (int id = 1; id <= 10; ++id) {
    ASSERT_EQ(client.ask(fmt::format("KV.ONCE OPEN {}", id)), std::to_string(id));
  }
  for (int id = 1; id <= 10; ++id) {
    cluster.send(1, cluster.connect(1),
                 {"KV.ONCE", std::to_string(id), "1", "GETEX", "k", "PERSIST"});
  }
  cluster.run_for(2s);
  const auto stored = cluster.node(1).node->machine(PartitionId(1))->once_bytes();
  EXPECT_GT(stored, 16 * kMega);
  EXPECT_LT(stored, 17 * kMega);
}

TEST_F(KeptData, OnceWritesThatArriveDuringALongCommandStopAtTheLimit) {
  const auto leader = cluster.leader();
  TestClient client(cluster, leader, "main");
  ASSERT_EQ(client.ask("SET k " + Bytes(4 * kMega, 'v')), "OK");
  std::vector<TestClient> writers;
  for (int id = 1; id <= 10; ++id) {
    ASSERT_EQ(client.ask(fmt::format("KV.ONCE OPEN {}", id)), std::to_string(id));
    writers.emplace_back(cluster, leader, "main");
  }
  const auto& machine = *cluster.node(leader).node->machine(PartitionId(1));
  cluster.send(leader, client.conn(), {"EVAL", "while true do end", "0"});
  cluster.run_for(10ms);
  ASSERT_TRUE(machine.is_locked());
  for (std::size_t i = 0; i < writers.size(); ++i) {
    writers[i].send(fmt::format("KV.ONCE {} 1 GETEX k PERSIST", i + 1));
  }
  cluster.run_for(150ms);
  ASSERT_EQ(cluster.ask(leader, "SCRIPT KILL"), "OK");
  cluster.run_for(2s);
  EXPECT_GT(machine.once_bytes(), 16 * kMega);
  EXPECT_LT(machine.once_bytes(), 17 * kMega);
  EXPECT_THAT(writers.back().last().substr(0, 200), HasSubstr("OOM the stored KV.ONCE replies"));
}

TEST_F(KeptData, OnceRepliesOfAFewKilobytesCountBeforeTheyAreStored) {
  constexpr int kClients = 400;
  TestClient client(cluster, 1, "main");
  ASSERT_EQ(client.ask("SET k " + Bytes(60'000, 'v')), "OK");
  for (int id = 1; id <= kClients; ++id) {
    ASSERT_EQ(client.ask(fmt::format("KV.ONCE OPEN {}", id)), std::to_string(id));
  }
  for (int id = 1; id <= kClients; ++id) {
    cluster.send(1, cluster.connect(1),
                 {"KV.ONCE", std::to_string(id), "1", "GETEX", "k", "PERSIST"});
  }
  cluster.run_for(2s);
  const auto stored = cluster.node(1).node->machine(PartitionId(1))->once_bytes();
  EXPECT_GT(stored, 15 * kMega);
  EXPECT_LT(stored, 17 * kMega);
}

TEST_F(KeptData, SimultaneousOnceScriptsAndPopsStopAtTheLimit) {
  TestClient client(cluster, 1, "main");
  for (int id = 1; id <= 10; ++id) {
    ASSERT_EQ(client.ask("RPUSH list " + Bytes(2 * kMega, 'v')), std::to_string(id));
  }
  const std::vector<std::vector<std::string>> writes = {
      {"EVAL", "return string.rep(string.rep('x', 1024), 2048)", "0"}, {"LPOP", "list"}};
  for (const auto& write : writes) {
    for (int id = 1; id <= 10; ++id) {
      client.ask(fmt::format("KV.ONCE CLOSE {}", id));
    }
    const int first = write[0] == "EVAL" ? 1 : 11;
    for (int id = first; id < first + 10; ++id) {
      ASSERT_EQ(client.ask(fmt::format("KV.ONCE OPEN {}", id)), std::to_string(id));
    }
    for (int id = first; id < first + 10; ++id) {
      std::vector<std::string> once = {"KV.ONCE", std::to_string(id), "1"};
      once.insert(once.end(), write.begin(), write.end());
      cluster.send(1, cluster.connect(1), once);
    }
    cluster.run_for(3s);
    const auto stored = cluster.node(1).node->machine(PartitionId(1))->once_bytes();
    EXPECT_GT(stored, 15 * kMega) << write[0];
    EXPECT_LT(stored, 19 * kMega) << write[0];
  }
}

TEST_F(KeptData, TheAclLogShortensLongNames) {
  TestClient client(cluster, 1, "main");
  ASSERT_EQ(client.ask("CLIENT SETNAME " + Bytes(100'000, 'n')), "OK");
  ASSERT_THAT(client.ask("AUTH nobody wrong"), StartsWith("-WRONGPASS"));
  const auto bytes = cluster.ask(1, "ACL LOG").size();
  EXPECT_GT(bytes, 4000U);
  EXPECT_LT(bytes, 5000U);
}

TEST_F(KeptData, TheSlowLogIsLimitedInBytes) {
  TestClient client(cluster, 1, "main");
  ASSERT_EQ(client.ask("CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 1000000"), "OK");
  std::vector<std::string> exists(32, Bytes(128, 'k'));
  exists[0] = "EXISTS";
  for (int i = 0; i < 4500; ++i) {
    cluster.send(1, client.conn(), exists);
  }
  cluster.run_for(1s);
  const auto entries = std::stoi(client.ask("SLOWLOG LEN"));
  EXPECT_GT(entries, 3000);
  EXPECT_LT(entries, 4100);
}

}  // namespace kvorum::node::memory_accounts_test
