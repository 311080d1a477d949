// A maxmemory for each keyspace, and the shared limit across placed keyspaces.
#include <deque>

#include "node/base/version.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::keyspace_limits_test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

class KeyspaceLimits : public PlacementFixture {
 protected:
  // Database n has the partition n + 1.
  void start_with(std::uint32_t count) {
    const auto tune = [](Options& options) {
      options.main.partitions = 1;
      options.databases = 3;
    };
    start(count, tune);
  }
  std::string admin(const std::string& line) { return cluster->ask(any(), line); }
  void alter(const std::string& options) {
    ASSERT_EQ(admin("KV.KEYSPACE ALTER " + options), "OK");
    settle();
  }
  TestClient in(const std::string& keyspace, std::uint32_t at = 1) {
    return {*cluster, at, keyspace};
  }
  // Each key has a logical size of 1,000 bytes.
  static std::string set(int number) {
    return fmt::format("SET k{:03} {}", number, std::string(948, 'v'));
  }
  void fill(TestClient writer, int count) {
    for (int i = 0; i < count; ++i) {
      ASSERT_EQ(writer.ask(set(i)), "OK") << i;
      cluster->run_for(10ms);
    }
    cluster->run_for(1s);
  }
  int size_of(const std::string& keyspace) { return std::stoi(in(keyspace).ask("DBSIZE")); }
};

TEST_F(KeyspaceLimits, InvalidOptionsChangeNothing) {
  start_with(3);
  const auto before = encode(table());
  for (const std::string options :
       {"maxmemory=", "maxmemory=-1", "maxmemory=lots", "maxmemory=1mb maxmemory-policy=lru",
        "maxmemory-policy=allkeys-lru", "maxmemory-policy=allkeys-lru maxmemory=shared"}) {
    EXPECT_THAT(admin("KV.KEYSPACE ALTER db1 " + options), StartsWith("-ERR")) << options;
    EXPECT_THAT(admin("KV.KEYSPACE CREATE k " + options), StartsWith("-ERR")) << options;
  }
  EXPECT_THAT(admin("KV.KEYSPACE CREATE k leaderless maxmemory=1mb"), HasSubstr("only ordered"));
  EXPECT_EQ(encode(table()), before);
}

TEST_F(KeyspaceLimits, ACacheEvictsOnlyItsOwnKeysAndReportsThem) {
  start_with(3);
  ASSERT_EQ(admin("CONFIG SET maxmemory 30000 maxmemory-policy allkeys-lfu"), "OK");
  alter("db1 maxmemory-policy=allkeys-lru maxmemory=50000");
  alter("db2 maxmemory=0");
  fill(in("main"), 20);
  fill(in("db2"), 60);
  fill(in("db1", 2), 150);
  EXPECT_EQ(size_of("main"), 20);
  EXPECT_EQ(size_of("db2"), 60);
  EXPECT_EQ(size_of("db1"), 48);
  EXPECT_THAT(admin("KV.KEYSPACE DESCRIBE db1"),
              HasSubstr(R"("used-memory" 48000 "evicted-keys" 102)"));
  EXPECT_THAT(in("db1").ask("INFO memory"),
              AllOf(HasSubstr("used_memory:48000\r"), HasSubstr("maxmemory:50000\r"),
                    HasSubstr("maxmemory_policy:allkeys-lru")));
  EXPECT_THAT(in("db2").ask("INFO memory"), HasSubstr("maxmemory_policy:noeviction"));
  EXPECT_THAT(admin("INFO limits"),
              AllOf(HasSubstr("shared_used_memory:20000\r"),
                    HasSubstr("limit2:keyspace=db2,scope=own,used_memory=60000")));
}

TEST_F(KeyspaceLimits, AFullKeyspaceRefusesOnlyItsOwnWritesOnEveryNode) {
  start_with(4);
  alter("db1 replicas=3");
  alter("db1 maxmemory=10000");
  auto early = in("db1", outsider(2));
  early.packet({"MULTI", "SET a 1"});
  fill(in("db1", outsider(2)), 10);
  const auto is_refusal =
      AllOf(HasSubstr("OOM command not allowed when used memory > 'maxmemory'."),
            HasSubstr("KV.KEYSPACE ALTER db1 maxmemory="));
  EXPECT_THAT(early.ask("EXEC"), AllOf(StartsWith("-EXECABORT"), is_refusal));
  for (const auto at : nodes) {
    for (const auto* line : {"SET a 1", "COPY k000 c", "EVAL return(redis.call('SET','a',1)) 0"}) {
      EXPECT_THAT(in("db1", at).ask(line), is_refusal) << at << line;
      EXPECT_THAT(in("db2", at).ask(line), Not(StartsWith("-"))) << at << line;
    }
  }
  EXPECT_EQ(early.ask("DEL k000"), "1");
  EXPECT_EQ(early.ask("SET a 1"), "OK");
}

TEST_F(KeyspaceLimits, AFullKeyspaceJudgesAScriptByItsResult) {
  start_with(3);
  auto full = in("db1");
  alter("db1 maxmemory=20000");
  fill(full, 20);
  const auto run = [&](const std::string& first, const std::string& key, int bytes) {
    const auto script =
        fmt::format("{} return redis.call('SET', '{}', ('v'):rep({}))", first, key, bytes);
    return call(1, {"EVAL", script, "0"}, full.conn());
  };
  EXPECT_THAT(run("redis.call('DEL', 'none')", "a", 1), StartsWith("-OOM"));
  EXPECT_THAT(run("redis.call('DEL', 'k000')", "a", 1000), StartsWith("-OOM"));
  EXPECT_EQ(full.ask("EXISTS a k000"), "1");
  EXPECT_EQ(run("", "k001", 948), "OK");
  EXPECT_EQ(run("#!lua flags=allow-oom\n", "a", 9000), "OK");
  EXPECT_EQ(full.ask("DEL a k000"), "2");
  EXPECT_EQ(run("", "a", 9000), "OK") << "it begins below the limit";
}

TEST_F(KeyspaceLimits, ATransactionThatAddsNothingRunsAboveTheCeiling) {
  start_with(4);
  alter("db1 replicas=3");
  fill(in("db1"), 20);
  alter("db1 maxmemory=5000");
  for (const auto at : nodes) {
    auto one = in("db1", at);
    EXPECT_EQ(one.packet({"MULTI", set(0), "EXEC"}).back(), "[OK]") << at;
    EXPECT_EQ(one.packet({"MULTI", set(99), "DEL k099", "EXEC"}).back(), "[OK 1]") << at;
    EXPECT_THAT(one.packet({"MULTI", "DEL k001", set(98), set(99), "EXEC"}).back(),
                AllOf(StartsWith("-EXECABORT"), HasSubstr("OOM")))
        << at;
    EXPECT_EQ(one.ask("EXISTS k001"), "1");
    EXPECT_EQ(one.ask("EXISTS k098 k099"), "0");
  }
}

TEST_F(KeyspaceLimits, SimultaneousTransactionsOfSeveralNodesStopAtTheCeiling) {
  start_with(3);
  in("db1").ask("RPUSH jobs a");
  fill(in("db1"), 20);
  alter("db1 maxmemory=20000");
  std::array workers{in("db1", 1), in("db1", 2), in("db1", 3)};
  int field = 0;
  for (auto& worker : workers) {
    worker.packet({"MULTI", fmt::format("HSET running {} {}", ++field, std::string(600, 'v'))});
  }
  for (auto& worker : workers) {
    worker.send("EXEC");
  }
  cluster->run_for(2s);
  EXPECT_EQ(in("db1").ask("HLEN running"), "1");
}

TEST_F(KeyspaceLimits, KvOnceUsesTheReserveAndCanRepeatARefusedNumber) {
  start_with(4);
  alter("db1 replicas=3");
  in("db1").ask("RPUSH jobs a");
  fill(in("db1"), 20);
  ASSERT_EQ(in("db1").ask("KV.ONCE OPEN 7"), "7");
  int seq = 0;
  const auto once = [&seq](const std::string& line) {
    return fmt::format("KV.ONCE 7 {} {}", ++seq, line);
  };
  for (const auto at : nodes) {
    alter("db1 maxmemory=20000");
    auto worker = in("db1", at);
    const auto count = once("HINCRBY running count 1");
    EXPECT_EQ(worker.ask(count), "1") << at;
    EXPECT_EQ(worker.ask(count), "1") << at;
    EXPECT_EQ(worker.packet({"MULTI", "HSET running a 1", once("EXEC")}).back(), "[1]") << at;
    EXPECT_THAT(worker.ask(once("RPUSH jobs b")), StartsWith("-OOM")) << at;
    const auto large = once("HSET running b " + std::string(3000, 'v'));
    EXPECT_THAT(worker.ask(large), StartsWith("-OOM")) << at;
    alter("db1 maxmemory=30000");
    EXPECT_EQ(worker.ask(large), "1") << at;
    EXPECT_EQ(worker.ask("DEL running"), "1");
    cluster->run_for(2s);  // the reserve of a lowered limit begins at the last reported size
  }
}

TEST_F(KeyspaceLimits, TheHostOfAQueuesPartitionGrantsTheReserve) {
  start(5);
  place();
  ASSERT_EQ(in("main").ask("RPUSH {b}jobs " + std::string(20000, 'v')), "1");
  alter("main maxmemory=20000");
  cluster->run_for(2s);
  for (const auto at : nodes) {
    auto worker = in("main", at);
    EXPECT_EQ(worker.ask(fmt::format("SADD {{b}}workers {}", at)), "1") << at;
    EXPECT_EQ(worker.packet({"MULTI", fmt::format("SADD {{b}}running {}", at), "EXEC"}).back(),
              "[1]")
        << at;
    EXPECT_THAT(worker.ask("RPUSH {b}jobs b"), StartsWith("-OOM")) << at;
  }
}

TEST_F(KeyspaceLimits, APlacedKeyspaceGrantsTheReserveOutsideTheQueuesPartition) {
  start(5);
  place();
  ASSERT_EQ(in("main").ask("RPUSH b " + std::string(20000, 'v')), "1");
  alter("main maxmemory=20000");
  cluster->run_for(2s);
  for (const auto at : nodes) {
    auto worker = in("main", at);
    for (const auto* key : {"c", "d", "a"}) {
      EXPECT_EQ(worker.ask(fmt::format("SADD {} {}", key, at)), "1") << at << key;
      EXPECT_EQ(worker.packet({"MULTI", fmt::format("SADD {} x{}", key, at), "EXEC"}).back(), "[1]")
          << at << key;
    }
    EXPECT_THAT(worker.ask("SADD c " + std::string(2000, 'v')), StartsWith("-OOM")) << at;
  }
}

TEST_F(KeyspaceLimits, AQueuedPushOfADueJobUsesTheReserveAfterItsReplicaHasLeft) {
  start_with(4);
  ASSERT_EQ(in("db1").ask("ZADD due 1 a1 1 a2 1 a3 1 a4"), "4");
  fill(in("db1"), 20);
  alter("db1 maxmemory=20000");
  std::deque<TestClient> pollers;
  for (const auto at : nodes) {
    auto& poller = pollers.emplace_back(*cluster, at, "db1");
    ASSERT_EQ(poller.ask(fmt::format("ZREM due a{}", at)), "1");
    poller.send("BLPOP idle 60");
    poller.send("LPUSH jobs due");
  }
  alter("db1 replicas=3");
  ASSERT_EQ(in("db1").ask("LLEN jobs"), "0");
  cluster->run_for(61s);
  EXPECT_EQ(in("db1").ask("LLEN jobs"), "4");
}

// The pushes are admitted before the limit is set. With a ZREM between them, the host would grant
// the reserve by itself.
TEST_F(KeyspaceLimits, AllQueuedPushesUseTheReserveAfterTheirReplicaHasLeft) {
  start_with(4);
  fill(in("db1"), 20);
  std::deque<TestClient> producers;
  for (const auto at : nodes) {
    auto& producer = producers.emplace_back(*cluster, at, "db1");
    producer.send("BLPOP idle 60");
    producer.send("LPUSH jobs first");
    producer.send("LPUSH jobs second");
  }
  cluster->run_for(1s);
  alter("db1 maxmemory=20000");
  alter("db1 replicas=3");
  ASSERT_EQ(in("db1").ask("LLEN jobs"), "0");
  cluster->run_for(61s);
  EXPECT_EQ(in("db1").ask("LLEN jobs"), "8");
}

TEST_F(KeyspaceLimits, ScheduledJobsLeaveRoomForThePushOfADueOne) {
  start_with(3);
  auto producer = in("db1");
  auto poller = in("db1");
  const std::string job(300, 'v');
  producer.packet({"RPUSH jobs a", "ZADD due 1 " + job});
  fill(producer, 100);
  alter("db1 maxmemory=100000");
  const auto schedule_until_full = [&](const std::string& prefix) {
    std::string reply = "1";
    for (int i = 0; i < 200 && reply == "1"; ++i) {
      reply = producer.ask(fmt::format("ZADD due 2 {}{}", prefix, i));
    }
    EXPECT_THAT(reply, StartsWith("-OOM"));
  };
  schedule_until_full(job);
  ASSERT_EQ(poller.ask("ZREM due " + job), "1");
  schedule_until_full("short");
  EXPECT_EQ(poller.ask("LPUSH jobs " + job), "2");
}

TEST_F(KeyspaceLimits, AHostHoldsAWriteAgainAfterAnEarlierOneHasTimedOut) {
  start_with(4);
  alter("db1 replicas=3");
  alter("db1 maxmemory=1000");
  auto writer = in("db1", outsider(2));
  fill(writer, 1);
  for (const auto at : nodes) {
    cluster->deaf.emplace(NodeId(at), PartitionId(2));
  }
  cluster->run_for(5s);
  // The SET waits for the removal until both time out. The removal also keeps the lane open.
  ASSERT_THAT(writer.packet({"ZREM due a", "SET a 1"}),
              ElementsAre(StartsWith("-"), StartsWith("-OOM")));
  const auto before = writer.count();
  writer.send("SET a 1");
  cluster->run_for(500ms);
  EXPECT_EQ(writer.count(), before) << "it waits for a confirmation of the size";
}

TEST_F(KeyspaceLimits, PopsFromSeveralKeysRunAboveTheCeiling) {
  start_with(3);
  auto worker = in("db1");
  worker.packet({"RPUSH jobs a", "ZADD due 1 a"});
  fill(worker, 20);
  alter("db1 maxmemory=5000");
  worker.packet({"LMPOP 1 jobs LEFT", "ZMPOP 1 due MIN"});
  EXPECT_EQ(worker.ask("EXISTS jobs due"), "0");
}

TEST_F(KeyspaceLimits, WritesInFlightThatTheLeaderRefusesTakeNoReserve) {
  start_with(3);
  in("db1").ask("RPUSH jobs a");
  fill(in("db1"), 20);
  alter("db1 maxmemory=20000");
  const auto follower = leader(2) % 3 + 1;
  auto worker = in("db1", follower);
  std::vector<TestClient> producers;
  for (int i = 0; i < 20; ++i) {
    producers.push_back(in("db1", follower));
    producers.back().packet({"MULTI", "RPUSH jobs " + std::string(3000, 'v')});
  }
  cluster->delays[{NodeId(leader(2)), NodeId(follower)}] = 50ms;
  for (auto& producer : producers) {
    producer.send("EXEC");
    cluster->run_for(10ms);
    if (&producer == &producers.front()) {
      worker.send("ZADD retry 1 a");
    }
  }
  cluster->run_for(2s);
  EXPECT_EQ(worker.last(), "1");
  EXPECT_EQ(in("db1").ask("LLEN jobs"), "1");
}

TEST_F(KeyspaceLimits, APipelineOfAWorkerStopsAtTheCeiling) {
  start_with(3);
  auto worker = in("db1");
  worker.ask("RPUSH jobs a");
  fill(worker, 20);
  alter("db1 maxmemory=20000");
  ASSERT_EQ(worker.ask("LPOP jobs"), "\"a\"");
  std::vector<std::string> lines(50);
  std::ranges::generate(lines, [i = 0]() mutable {
    return fmt::format("HSET running {} {}", i++, std::string(450, 'v'));
  });
  const auto replies = worker.packet(lines);
  ASSERT_EQ(replies.size(), lines.size());
  EXPECT_THAT(replies.back(), StartsWith("-OOM"));
  EXPECT_EQ(worker.ask("HLEN running"), "3");
}

TEST_F(KeyspaceLimits, ARefusalSeesTheDeletionsBeforeIt) {
  start_with(4);
  alter("db1 replicas=3");
  alter("db1 maxmemory=1000");
  const auto first = leader(2);
  auto deleter = in("db1", first);
  ASSERT_EQ(deleter.ask(set(0)), "OK");
  for (const auto at : nodes) {
    auto writer = in("db1", at);
    cluster->run_for(1s);
    EXPECT_THAT(writer.packet({set(1), "DEL k000", set(0), set(1)}),
                ElementsAre(StartsWith("-OOM"), "1", "OK", StartsWith("-OOM")))
        << at;
    if (at != first) {
      cluster->delays[{NodeId(first), NodeId(at)}] = 50ms;
    }
    cluster->run_for(1s);
    ASSERT_EQ(deleter.ask("FLUSHDB"), "OK");
    EXPECT_EQ(writer.ask(set(0)), "OK") << at;
    cluster->delays.clear();
  }
}

TEST_F(KeyspaceLimits, ARefusalAtTheSharedLimitSeesDeletionsInPartitionsOfOtherNodes) {
  start_with(4);
  alter("db1 replicas=3");
  ASSERT_EQ(admin("CONFIG SET maxmemory 1000"), "OK");
  auto deleter = in("db1", leader(2));
  auto writer = in("db2", outsider(2));
  for (int i = 0; i < 3; ++i) {  // a periodic report could arrive in time once
    fill(deleter, 1);
    EXPECT_THAT(writer.ask("SET a 1"), StartsWith("-OOM"));
    ASSERT_EQ(deleter.ask("FLUSHDB"), "OK");
    EXPECT_EQ(writer.ask("SET a 1"), "OK");
    EXPECT_EQ(writer.ask("DEL a"), "1");
  }
}

TEST_F(KeyspaceLimits, WithoutALeaderAWriteIsRefusedByTheKnownSize) {
  start_with(3);
  alter("db1 maxmemory=1000");
  auto writer = in("db1");
  fill(writer, 1);
  for (const auto at : nodes) {
    cluster->deaf.emplace(NodeId(at), PartitionId(2));
  }
  EXPECT_THAT(writer.packet({"SET a 1", "SET b 1"}),
              ElementsAre(StartsWith("-OOM"), StartsWith("-OOM")));
}

TEST_F(KeyspaceLimits, HeldWritesStopNoNeighbourAndOutliveTheirLimit) {
  start_with(3);
  fill(in("db1"), 20);
  auto held = in("db1");
  for (const auto at : nodes) {
    cluster->deaf.emplace(NodeId(at), PartitionId(2));
  }
  alter("db1 maxmemory=10000 maxmemory-policy=allkeys-lru");
  EXPECT_THAT(held.ask("SET a 1"), AllOf(StartsWith("-OOM"), HasSubstr("Keyspace 'db1'")));
  held.send("SET a 1");
  EXPECT_THAT(in("db2").packet({"SET a 1", "SET b 1"}), ElementsAre("OK", "OK"));
  alter("db1 maxmemory=shared");
  cluster->deaf.clear();
  cluster->run_for(5s);
  EXPECT_EQ(held.last(), "OK");
}

TEST_F(KeyspaceLimits, ADroppedKeyspaceNeverCountsAsShared) {
  start_with(4);
  alter("db1 replicas=3");
  alter("db1 maxmemory=0");
  ASSERT_EQ(admin("CONFIG SET maxmemory 20000 maxmemory-policy allkeys-random"), "OK");
  fill(in("main"), 10);
  fill(in("db1"), 50);
  ASSERT_EQ(admin("KV.KEYSPACE DROP db1"), "OK");
  settle();
  EXPECT_EQ(size_of("main"), 10);
}

TEST_F(KeyspaceLimits, TheySurviveARestartAndARestore) {
  start_with(3);
  ASSERT_EQ(admin("KV.KEYSPACE CREATE k maxmemory=5k maxmemory-policy=volatile-ttl"), "OK");
  fill(in("k"), 5);
  restart_all();
  EXPECT_THAT(in("k").ask("SET a 1"), HasSubstr("own limit of 5000 bytes (volatile-ttl)"));
  restore(download(1));
  EXPECT_THAT(in("k").ask("SET a 1"), HasSubstr("own limit of 5000 bytes (volatile-ttl)"));
}

TEST_F(KeyspaceLimits, TheSharedLimitSparesTheHotKeysOfAnotherLeader) {
  start_with(5);
  alter("db1 replicas=3");
  alter("db2 replicas=3");
  const auto first = holders(2).front();
  const auto second = holders(3).back() != first ? holders(3).back() : holders(3).front();
  auto sessions = in("db1", first);
  auto cache = in("db2", second);
  sessions.ask("KV.LEAD");
  cache.ask("KV.LEAD");
  ASSERT_EQ(admin("CONFIG SET maxmemory 100000 maxmemory-policy allkeys-lru"), "OK");
  fill(sessions, 30);
  ASSERT_NE(leader(2), leader(3));
  std::string touch = "TOUCH";
  for (int i = 0; i < 30; ++i) {
    touch += fmt::format(" k{:03}", i);
  }
  for (int i = 0; i < 200; ++i) {
    ASSERT_EQ(sessions.ask(touch), "30") << i;
    ASSERT_EQ(cache.ask(set(i)), "OK");
    cluster->run_for(50ms);
  }
  EXPECT_LE(size_of("db2"), 70);
  // A limit below the size of the hot keys takes those too.
  ASSERT_EQ(admin("CONFIG SET maxmemory 20000"), "OK");
  cluster->run_for(3s);
  EXPECT_LT(size_of("db1") + size_of("db2"), 20);
}

}  // namespace
}  // namespace kvorum::node::keyspace_limits_test
