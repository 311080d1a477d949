// What happens when keys fill a node's memory.
#include "model/cluster/peer_command.h"
#include "node/base/version.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::key_limit_test {

using testing::AllOf;
using testing::Each;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

constexpr std::size_t kLimit = std::size_t{6} << 20;
constexpr std::size_t kKeyBytes = 60'000;

auto is_refused(const std::string& keyspace, std::uint32_t node) {
  return StartsWith(fmt::format("-OOM keyspace '{}' cannot add keys: node {} ", keyspace, node));
}

struct KeyMemory : PlacementFixture {
  // Only the node `small` has a limit that matters.
  void begin(std::uint32_t count) {
    start(count, [this](Options& options) {
      options.main.partitions = partitions;
      options.key_memory_limit = options.self.value() == small ? kLimit : 100 * kLimit;
    });
  }
  void shrink(std::uint32_t node) {
    small = node;
    cluster->crash(node);
    cluster->start(node);
    cluster->run_for(2s);
  }
  // Of db1.
  std::uint32_t db_leader() { return leader(table().find("db1")->first_partition.value()); }
  std::uint64_t field(const std::string& name, const std::string& keyspace = "main") {
    const auto info = TestClient(*cluster, small, keyspace).ask("INFO memory");
    return std::stoull(info.substr(info.find(name + ':') + name.size() + 1));
  }
  std::string next_set() {
    return fmt::format("SET {{b}}{}{} v", ++written, std::string(kKeyBytes, 'k'));
  }
  // Returns the first error, or OK after twice the limit.
  std::string fill(TestClient& writer, const std::string& options = "") {
    std::string reply = "OK";
    for (std::size_t i = 0; i < 2 * kLimit / kKeyBytes && reply == "OK"; ++i) {
      cluster->run_for(15ms);
      reply = writer.ask(next_set() + options);
    }
    return reply;
  }
  void make_cache() {
    ASSERT_EQ(cluster->ask(1, "CONFIG SET maxmemory 1gb maxmemory-policy allkeys-lru"), "OK");
  }

  std::uint32_t small = 1;
  std::uint32_t partitions = 1;
  int written = 0;
};

struct KeyMemoryOf : KeyMemory, testing::WithParamInterface<const char*> {};

TEST_P(KeyMemoryOf, RefusesOnlyWritesThatAddAKey) {
  begin(1);
  TestClient full(*cluster, 1, GetParam());
  ASSERT_EQ(full.ask("SET old 1"), "OK");
  EXPECT_THAT(fill(full), is_refused(GetParam(), 1));
  EXPECT_GE(field("used_memory_keys"), kLimit);
  EXPECT_LT(field("used_memory_keys"), kLimit + 70'000);
  EXPECT_GT(field("key_memory_of_keyspace", GetParam()), kLimit / 2);
  EXPECT_EQ(field("key_memory_of_keyspace"), 0U);
  EXPECT_THAT(full.packet({"SET new 1", "MSET old 2 new 2"}), Each(is_refused(GetParam(), 1)));
  EXPECT_THAT(full.ask("KV.KEYSPACE CREATE more"), StartsWith("-OOM keyspace 'more'"));
  EXPECT_EQ(full.ask("GET old"), "\"1\"");
  for (const auto* line : {"SET old 3", "DEL old", "DEL new", "FLUSHDB"}) {
    EXPECT_THAT(full.ask(line), Not(StartsWith("-"))) << line;
  }
  cluster->run_for(1s);
  EXPECT_EQ(full.ask("SET new 1"), "OK");
}

TEST_P(KeyMemoryOf, LeavesAReserveToTheOthers) {
  begin(3);
  TestClient full(*cluster, 2, GetParam());
  ASSERT_THAT(fill(full), is_refused(GetParam(), 1));
  TestClient other(*cluster, 3, "main");
  EXPECT_THAT(fill(other), AllOf(is_refused("main", 1),
                                 HasSubstr(fmt::format("'{}' uses the most", GetParam()))));
  EXPECT_GE(field("key_memory_of_keyspace"), kLimit / 10);
  EXPECT_LT(field("key_memory_of_keyspace"), kLimit / 8);
  cluster->crash(1);
  cluster->run_for(2s);
  EXPECT_EQ(full.ask("SET new 1"), "OK");
}

INSTANTIATE_TEST_SUITE_P(Keyspaces, KeyMemoryOf, testing::Values("db1", "fast"));

TEST_F(KeyMemory, LooksAtWhatCommandsAndTransactionsCreate) {
  begin(1);
  TestClient full(*cluster, 1, "db1");
  full.packet({"SET old 1", "SADD set a"});
  fill(full);
  EXPECT_THAT(full.packet({"MULTI", "INCR old", "INCR new", "EXEC"}).back(), HasSubstr("OOM"));
  EXPECT_THAT(
      full.packet({"XGROUP CREATE new g $ MKSTREAM", "COPY old new", "SUNIONSTORE new set"}),
      Each(is_refused("db1", 1)));
  EXPECT_THAT(full.packet({"LMPOP 1 new LEFT", "SET new 1 XX", "SUNIONSTORE set set new"}),
              Each(Not(StartsWith("-"))));
  EXPECT_EQ(full.packet({"MULTI", "INCR old", "GET new", "EXEC"}).back(), "[2 nil]");
  EXPECT_EQ(full.packet({"MULTI", "DEL old set", "INCR new", "EXEC"}).back(), "[2 1]");
}

TEST_F(KeyMemory, ADeletionMakesRoomBeforeTheNextCheckpoint) {
  begin(1);
  TestClient full(*cluster, 1, "db1");
  fill(full);
  ASSERT_EQ(full.ask("DEL {b}10" + std::string(kKeyBytes, 'k')), "1");
  cluster->run_for(10ms);
  EXPECT_EQ(full.ask("SET new 1"), "OK");
}

TEST_F(KeyMemory, AScriptIsUndoneEverywhereIfItAddsAKey) {
  begin(3);
  shrink(1);  // it becomes a follower
  TestClient full(*cluster, 2, "db1");
  full.packet({"MSET id 0 old 1", "RPUSH wait a b"});
  ASSERT_THAT(fill(full), is_refused("db1", 1));
  ASSERT_EQ(full.ask("SET old " + std::string(9000, 'v')), "OK");  // more than a registration
  const auto run = [&](const std::string& script) {
    return call(2, {"EVAL", "local r = redis.pcall " + script + " return 1", "1", "absent"},
                full.conn());
  };
  for (const auto* script :
       {"r('INCR', 'id') r('HSET', 'job', 'f', 1)", "r('INCR', 'new') r('EXPIRE', 'new', 9)",
        "r('DEL', 'absent') r('SET', 'new', 1)",
        "r('LPOP', 'wait') for i = 1, 1e9 do r('SET', ('k'):rep(999) .. i, 1) end"}) {
    EXPECT_THAT(run(script), is_refused("db1", 1)) << script;
  }
  EXPECT_EQ(full.ask("MGET id new"), "[\"0\" nil]");
  for (const auto* script : {"", "r('EXPIRE', 'id', 99)", "r('DEL', 'old', KEYS[1])",
                             "r('SET', 'temporary', 1) r('DEL', 'temporary')",
                             "r('RPOPLPUSH', 'wait', 'active') r('SET', 'lock', 1)"}) {
    EXPECT_EQ(run(script), "1") << script;
  }
  cluster->run_for(500ms);
  EXPECT_TRUE(same_digests(*cluster, 3, "db1"));
}

TEST_F(KeyMemory, ALeaderlessScriptIsRefusedIfItCreatesItsKey) {
  begin(1);
  ASSERT_EQ(
      cluster->ask(
          1, "KV.KEYSPACE CREATE web leaderless conflict=merge conditions=local partitions=1"),
      "OK");
  TestClient full(*cluster, 1, "web");
  ASSERT_EQ(full.ask("SET old 1"), "OK");
  fill(full);
  EXPECT_THAT(full.ask("EVAL return(redis.call('INCR',KEYS[1])) 1 new"), is_refused("web", 1));
  EXPECT_EQ(full.ask("EVAL return(redis.call('INCR',KEYS[1])) 1 old"), "2");
  EXPECT_EQ(full.ask("EVAL return(redis.call('DEL',KEYS[1])) 1 new"), "0");
}

TEST_F(KeyMemory, OnlyAPartitionsReplicasLimitIt) {
  partitions = 4;
  begin(4);
  place();
  const auto elsewhere = std::ranges::find_if(
      nodes, [&](auto at) { return group(at, 1) != nullptr && group(at, 2) == nullptr; });
  ASSERT_NE(elsewhere, nodes.end());
  shrink(*elsewhere);
  TestClient writer(*cluster, outsider(1), "main");
  ASSERT_EQ(writer.ask("SET b 1"), "OK");
  EXPECT_THAT(fill(writer), is_refused("main", small));
  for (const auto at : nodes) {
    EXPECT_EQ(cluster->ask(at, fmt::format("SET {{c}}{} 1", at)), "OK");
    EXPECT_EQ(cluster->ask(at, "SET b 2"), "OK");
  }
  EXPECT_THAT(ask("SET {b}new 1"), is_refused("main", small));
}

TEST_F(KeyMemory, OnlyTheLargestKeyspaceEvictsForAFullFollower) {
  partitions = 4;
  begin(3);
  shrink(1);
  make_cache();
  increment_to(1);
  TestClient cache(*cluster, 2, "db1");
  EXPECT_EQ(fill(cache), "OK");
  cluster->run_for(100ms);
  EXPECT_LT(field("used_memory_keys"), kLimit);
  EXPECT_GT(field("used_memory_keys"), kLimit / 10 * 9);
  EXPECT_EQ(field("key_memory_evicts"), 1U);
  increment_to(2);
}

TEST_F(KeyMemory, ASmallerCacheLeavesTheReserveToTheOthers) {
  begin(3);
  ASSERT_EQ(
      cluster->ask(
          1, "KV.KEYSPACE CREATE cache partitions=1 maxmemory=1gb maxmemory-policy=allkeys-lru"),
      "OK");
  TestClient full(*cluster, 2, "db1");
  ASSERT_THAT(fill(full), is_refused("db1", 1));
  const auto keys = full.ask("DBSIZE");
  TestClient cache(*cluster, 3, "cache");
  EXPECT_EQ(fill(cache), "OK");
  cluster->run_for(100ms);
  EXPECT_EQ(cache.ask("DBSIZE"), "2");
  EXPECT_EQ(full.ask("DBSIZE"), keys);
  EXPECT_EQ(cluster->ask(1, "SET new 1"), "OK");
}

TEST_F(KeyMemory, WritesWaitForEvictionUnlessItIsStuck) {
  begin(3);
  shrink(1);
  TestClient cache(*cluster, 2, "db1");
  ASSERT_THAT(fill(cache), is_refused("db1", 1));
  ASSERT_NE(db_leader(), 1U);
  cluster->deaf.emplace(NodeId(1), table().find("db1")->first_partition);
  make_cache();
  cluster->run_for(200ms);
  EXPECT_EQ(cache.ask("DEL absent"), "0");
  const auto before = cache.count();
  cache.send("EVAL return(1) 0");
  cluster->run_for(1s);
  EXPECT_EQ(cluster->ask(2, "SET other 1"), "OK");
  EXPECT_EQ(cache.count(), before);
  ASSERT_TRUE(cluster->run_until([&] { return cache.count() > before; }));
  EXPECT_EQ(cache.last(), "1");
  EXPECT_THAT(cache.ask("SET new 1"), is_refused("db1", 1));
  cluster->deaf.clear();
  cluster->run_for(2s);
  EXPECT_EQ(cache.ask("SET new 1"), "OK");
}

TEST_F(KeyMemory, NamesTheDeadNodeForWhichExpiredKeysWait) {
  begin(4);
  cluster->crash(3);
  cluster->run_for(2s);
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE web leaderless n=4 partitions=1"), "OK");
  TestClient limiter(*cluster, 2, "web");
  EXPECT_THAT(fill(limiter, " PX 100"),
              AllOf(is_refused("web", 1), HasSubstr("KV.MEMBERS REMOVE 3 FORCE")));
  EXPECT_EQ(field("key_memory_awaited_node"), 3U);
  EXPECT_EQ(cluster->ask(1, "SET order 1"), "OK");
  ASSERT_EQ(cluster->ask(1, "KV.MEMBERS REMOVE 3 FORCE"), "OK");
  for (int i = 0; i < 120 && limiter.ask("SET new 1") != "OK"; ++i) {
    cluster->run_for(1s);
  }
  EXPECT_EQ(limiter.last(), "OK");
  EXPECT_EQ(field("key_memory_awaited_node"), 0U);
}

TEST_F(KeyMemory, RefusesAKeyspaceWhosePartitionsDoNotFit) {
  begin(3);
  for (const auto at : nodes) {
    EXPECT_THAT(cluster->ask(at, "KV.KEYSPACE CREATE wide leaderless partitions=64"),
                StartsWith("-OOM keyspace 'wide' cannot be created: node 1 "));
  }
  EXPECT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE narrow leaderless partitions=4"), "OK");
}

}  // namespace kvorum::node::key_limit_test
