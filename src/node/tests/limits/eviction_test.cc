#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "kv/machine/machine.h"
#include "kv/storage/table.h"
#include "node/tests/test_client.h"

namespace kvorum::node::eviction_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

constexpr int kKeyBytes = 1000;  // logical
constexpr int kKeysThatFit = 100;

struct EvictionTest : testing::Test {
  void limit(const std::string& policy) {
    cluster.run_for(1s);
    ASSERT_EQ(cluster.ask(follower, fmt::format("CONFIG SET maxmemory {} maxmemory-policy {}",
                                                kKeysThatFit * kKeyBytes, policy)),
              "OK");
  }
  static std::string key(char kind, int number) { return fmt::format("{}{:03}", kind, number); }
  static std::string value() { return std::string(kKeyBytes - 48 - 4, 'v'); }
  void fill(char kind, int count, const std::string& options = "") {
    for (int i = 0; i < count; ++i) {
      ASSERT_EQ(cluster.ask(follower, "SET " + key(kind, i) + " " + value() + options), "OK");
      cluster.run_for(10ms);
    }
  }
  int present(char kind, int count) {
    std::string line = "EXISTS";
    for (int i = 0; i < count; ++i) {
      line += " " + key(kind, i);
    }
    return std::stoi(cluster.ask(follower, line));
  }
  const kv::Table& table(std::uint32_t id) {
    return cluster.node(id).node->machine(PartitionId(1))->table();
  }

  TestCluster cluster{3};
  std::uint32_t leader = cluster.wait_leader();
  std::uint32_t follower = leader % 3 + 1;
};

TEST_F(EvictionTest, KeysReadOnAFollowerSurviveUnderLruAndLfu) {
  for (const auto* policy : {"allkeys-lru", "allkeys-lfu"}) {
    cluster.ask(leader, "FLUSHDB");
    limit(policy);
    fill('h', 10);
    for (char kind = 'i'; kind < 'y'; ++kind) {
      for (int i = 0; i < 10; ++i) {
        cluster.ask(follower, "GET " + key('h', i));
      }
      fill(kind, 20);
    }
    EXPECT_EQ(present('h', 10), 10) << policy;
    EXPECT_LT(present('i', 20), 3) << policy;
    EXPECT_LE(table(leader).logical_bytes(), kKeysThatFit * kKeyBytes);
    EXPECT_GT(table(leader).size(), 90U);
    EXPECT_EQ(table(follower).digest(), table(leader).digest());
  }
}

TEST_F(EvictionTest, KeysThatAScriptReadsWithoutDeclaringThemCountAsUsed) {
  for (const std::string eval : {"EVAL", "EVAL_RO"}) {
    cluster.ask(leader, "FLUSHDB");
    limit("allkeys-lru");
    fill('h', 10);
    for (char kind = 'i'; kind < 'y'; ++kind) {
      for (int i = 0; i < 10; ++i) {
        cluster.ask(follower, eval + " return(redis.call('STRLEN',ARGV[1])) 0 " + key('h', i));
      }
      fill(kind, 20);
    }
    EXPECT_EQ(present('h', 10), 10) << eval;
    EXPECT_LT(present('i', 20), 3) << eval;
  }
}

TEST_F(EvictionTest, VolatilePoliciesSpareKeysWithoutATtl) {
  for (const auto* policy : {"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"}) {
    cluster.ask(leader, "FLUSHDB");
    limit(policy);
    fill('p', 50);
    fill('t', 100, " EX 1000");
    EXPECT_EQ(present('p', 50), 50) << policy;
    fill('q', 50);
    EXPECT_EQ(present('t', 100), 0) << policy;
    EXPECT_THAT(cluster.ask(follower, "SET more v"), StartsWith("-OOM")) << policy;
  }
}

TEST_F(EvictionTest, AValueThatCanNeverFitIsRefusedAndEvictsNothing) {
  const std::string half(kKeysThatFit * kKeyBytes / 2, 'v');
  const auto whole = half + half;
  TestClient client(cluster, follower, "main");
  for (const auto* policy : {"allkeys-lru", "volatile-lru"}) {
    limit(policy);
    fill('k', 10, " EX 1000");
    for (const auto& line :
         {"SET big " + whole, "MSET a 1 big " + whole, fmt::format("RPUSH big {0} {0}", half)}) {
      EXPECT_THAT(client.ask(line), testing::AllOf(StartsWith("-OOM"), HasSubstr("too large")));
    }
    EXPECT_THAT(client.packet({"MULTI", "SET a 1", "SET big " + whole, "EXEC"}).back(),
                StartsWith("-EXECABORT"));
    EXPECT_EQ(client.ask("SET big " + half), "OK");
    EXPECT_EQ(client.ask("DEL a big"), "1");
    EXPECT_EQ(present('k', 10), 10) << policy;
  }
  limit("noeviction");
  EXPECT_EQ(client.ask("SET big " + whole), "OK");
}

TEST_F(EvictionTest, NoevictionRefusesOnlyWhatAddsData) {
  limit("noeviction");
  fill('k', kKeysThatFit);
  EXPECT_THAT(cluster.ask(leader, "LPUSH list v"), StartsWith("-OOM"));
  const auto eval = [this](const std::string& script) {
    const auto conn = cluster.connect(follower);
    cluster.send(follower, conn, {"EVAL", script, "0"});
    cluster.run_until([&] { return !cluster.replies(follower, conn).empty(); });
    return cluster.replies(follower, conn).at(0);
  };
  EXPECT_THAT(eval("return redis.call('SET', 'a', 1)"), HasSubstr("OOM"));
  EXPECT_EQ(eval("#!lua flags=allow-oom\nreturn redis.call('SET', 'a', 1)"), "OK");
  EXPECT_EQ(eval("redis.call('DEL', 'a') return redis.call('SET', 'b', 1)"), "OK");
  EXPECT_EQ(cluster.ask(follower, "DEL k000 k001"), "2");
  EXPECT_EQ(cluster.ask(follower, "SET more v"), "OK");
  EXPECT_EQ(present('k', kKeysThatFit), kKeysThatFit - 2);
}

TEST_F(EvictionTest, NoevictionRefusesLibrariesAndScriptsThatDeclareWrites) {
  const auto ask = [this](const std::vector<std::string>& args) {
    const auto conn = cluster.connect(follower);
    cluster.send(follower, conn, args);
    cluster.run_until([&] { return !cluster.replies(follower, conn).empty(); });
    return cluster.replies(follower, conn).at(0);
  };
  const std::string library =
      "#!lua name=l\nlocal function one() return 1 end redis.register_function('writer', one) "
      "redis.register_function{function_name='reader', callback=one, flags={'no-writes'}} "
      "redis.register_function{function_name='urgent', callback=one, flags={'allow-oom'}}";
  limit("noeviction");
  ASSERT_EQ(ask({"FUNCTION", "LOAD", library}), "\"l\"");
  ASSERT_EQ(ask({"SADD", "from", "a", "b"}), "2");
  fill('k', kKeysThatFit);
  EXPECT_THAT(ask({"EVAL", "#!lua\nreturn 1", "0"}), StartsWith("-OOM"));
  EXPECT_THAT(ask({"FCALL", "writer", "0"}), StartsWith("-OOM"));
  EXPECT_THAT(ask({"FUNCTION", "LOAD", "REPLACE", library}), StartsWith("-OOM"));
  EXPECT_THAT(ask({"FUNCTION", "RESTORE", "payload"}), StartsWith("-OOM"));
  EXPECT_EQ(ask({"EVAL", "return 1", "0"}), "1");
  EXPECT_EQ(ask({"EVAL", "#!lua flags=no-writes\nreturn 1", "0"}), "1");
  EXPECT_EQ(ask({"FCALL", "reader", "0"}), "1");
  EXPECT_EQ(ask({"FCALL", "urgent", "0"}), "1");
  EXPECT_EQ(ask({"SMOVE", "from", "to", "a"}), "1");
  EXPECT_EQ(ask({"FUNCTION", "DELETE", "l"}), "OK");
}

TEST_F(EvictionTest, WritesInFlightCountTowardsTheLimit) {
  limit("noeviction");
  const auto conn = cluster.connect(follower);
  for (int i = 0; i < 100; ++i) {
    cluster.send(follower, conn, {"SET", key('k', i), std::string(10 * kKeyBytes, 'v')});
  }
  cluster.run_for(2s);
  EXPECT_EQ(table(leader).size(), 10U);
  EXPECT_THAT(cluster.replies(follower, conn).at(99), StartsWith("-OOM"));
}

TEST_F(EvictionTest, WritesInFlightCountWithWhatTheyWillStore) {
  limit("noeviction");
  const std::string seed(10 * kKeyBytes, 'v');
  for (const std::string lines :
       {"COPY seed c{0}", "COPY c{0} c{1}", "RENAME c{0} r{0};COPY r{0} c{1}",
        "SETRANGE s{0} 10000 x", "SETBIT s{0} 80000 1", "BITOP NOT s{0} seed",
        "SUNIONSTORE s{0} set", "ZDIFFSTORE s{0} 1 set", "SORT set ALPHA STORE s{0}",
        "MULTI;COPY seed c{0};EXEC", "KV.ONCE 7 {1} COPY seed c{0}",
        "EVAL return(redis.call('SETRANGE',ARGV[1],10000,'x')) 0 s{0}"}) {
    for (const std::string& line :
         {std::string("FLUSHDB"), std::string("KV.ONCE OPEN 7"),
          fmt::format("MSET seed {0} c0 {0}", seed), "SADD set " + seed}) {
      cluster.ask(follower, line);
    }
    const auto conn = cluster.connect(follower);
    for (int i = 0; i < 30; ++i) {
      std::istringstream stream(fmt::format(fmt::runtime(lines), i, i + 1));
      for (std::string line; std::getline(stream, line, ';');) {
        cluster.send(follower, conn, words(line));
      }
    }
    cluster.run_for(1s);
    EXPECT_EQ(table(leader).size(), 10U) << lines;
  }
}

TEST_F(EvictionTest, APipelineFarFromTheLimitTakesOneLogEntry) {
  cluster.run_for(1s);
  ASSERT_EQ(cluster.ask(follower, "CONFIG SET maxmemory 100mb"), "OK");
  fill('k', 1);
  const auto& machine = *cluster.node(leader).node->machine(PartitionId(1));
  const auto before = machine.applied();
  const auto conn = cluster.connect(follower);
  for (int i = 0; i < 200; ++i) {
    cluster.send(follower, conn, {"COPY", "k000", key('c', i)});
    cluster.send(follower, conn, {"BITOP", "OR", "all", "all", "k000"});
  }
  cluster.run_for(100ms);
  EXPECT_EQ(machine.size(), 202U);
  EXPECT_EQ(machine.applied(), before.next());
}

TEST_F(EvictionTest, WritesQueuedBehindABlockedCommandStopNobody) {
  limit("noeviction");
  const auto conn = cluster.connect(follower);
  cluster.send(follower, conn, {"BLPOP", "queue", "0"});
  cluster.send(follower, conn, {"SETRANGE", "big", "1000000", "x"});
  EXPECT_EQ(cluster.ask(follower, "SET a 1"), "OK");
}

TEST_F(EvictionTest, ExecIsRefusedIfTheLimitWasReachedAfterItsCommandsWereQueued) {
  limit("noeviction");
  const auto conn = cluster.connect(follower);
  cluster.send(follower, conn, {"MULTI"});
  cluster.send(follower, conn, {"SET", "a", "1"});
  fill('k', kKeysThatFit);
  cluster.send(follower, conn, {"EXEC"});
  cluster.send(follower, conn, {"GET", "a"});
  cluster.run_for(1s);
  EXPECT_THAT(
      cluster.replies(follower, conn),
      testing::ElementsAre("OK", "QUEUED",
                           StartsWith("-EXECABORT Transaction discarded because of: OOM"), "nil"));
}

TEST_F(EvictionTest, APipelineWaitsForEvictionAndKeepsItsOrder) {
  fill('k', 3 * kKeysThatFit);
  limit("allkeys-random");
  const auto conn = cluster.connect(follower);
  std::vector<std::string> expected;
  for (int round = 0; round < 4; ++round) {
    for (int i = 0; i < 150; ++i) {
      cluster.send(follower, conn, {"SET", key(static_cast<char>('l' + round), i), value()});
      cluster.send(follower, conn, {"ECHO", key('e', i)});
      expected.insert(expected.end(), {"OK", '"' + key('e', i) + '"'});
    }
    cluster.run_for(2ms);
  }
  cluster.run_for(30s);
  EXPECT_EQ(cluster.replies(follower, conn), expected);
  EXPECT_LE(table(follower).logical_bytes(), kKeysThatFit * kKeyBytes);
  EXPECT_THAT(cluster.ask(follower, "INFO stats"),
              HasSubstr(fmt::format("evicted_keys:{}\r", 900 - table(follower).size())));
}

TEST_F(EvictionTest, AnIdleKeyspaceLosesItsKeysFirstAndTheLimitSurvivesAFailover) {
  ASSERT_EQ(cluster.ask(leader, "KV.KEYSPACE CREATE idle ordered"), "OK");
  limit("allkeys-lru");
  const auto conn = cluster.connect(follower);
  cluster.send(follower, conn, {"SELECT", "idle"});
  for (int i = 0; i < 60; ++i) {
    cluster.send(follower, conn, {"SET", key('o', i), value()});
  }
  cluster.run_for(2s);
  cluster.crash(leader);
  cluster.run_for(3s);
  fill('k', 90);
  EXPECT_GT(present('k', 90), 80);
  cluster.send(follower, conn, {"DBSIZE"});
  cluster.run_for(1s);
  EXPECT_LT(std::stoi(cluster.replies(follower, conn).back()), 18);
}

TEST_F(EvictionTest, ObjectReportsIdleTimeAndFrequency) {
  limit("allkeys-lru");
  fill('k', 1);
  cluster.run_for(7s);
  EXPECT_EQ(cluster.ask(leader, "OBJECT IDLETIME k000"), "7");
  cluster.ask(follower, "TOUCH k000");
  cluster.run_for(2100ms);
  EXPECT_EQ(cluster.ask(leader, "OBJECT IDLETIME k000"), "2");
  EXPECT_THAT(cluster.ask(leader, "OBJECT FREQ k000"), HasSubstr("LFU"));
  limit("allkeys-lfu");
  fill('k', 1);
  cluster.ask(leader, "GET k000");
  EXPECT_EQ(cluster.ask(leader, "OBJECT FREQ k000"), "6");
  EXPECT_EQ(cluster.ask(leader, "OBJECT FREQ absent"), "nil");
}

TEST_F(EvictionTest, AnUnknownIdleTimeIsAnError) {
  fill('k', 1);
  cluster.run_for(3s);
  const auto is_unknown = HasSubstr("idle time not tracked");
  EXPECT_THAT(cluster.ask(leader, "OBJECT IDLETIME k000"), is_unknown);
  EXPECT_EQ(cluster.ask(leader, "OBJECT IDLETIME absent"), "nil");
  limit("allkeys-lru");
  TestClient client(cluster, follower, "main");
  for (const auto* const other : {"PING", "SET other 1"}) {
    EXPECT_THAT(client.packet({"MULTI", other, "OBJECT IDLETIME k000", "EXEC"}).back(), is_unknown);
  }
  EXPECT_THAT(client.ask("EVAL return(redis.call('OBJECT','IDLETIME','k000')) 0"), is_unknown);
}

TEST_F(EvictionTest, RestoreSetsIdleTimeAndFrequencyOnEveryNode) {
  const auto restore = [this](const std::string& options) {
    return cluster.ask(follower,
                       "EVAL return(redis.call('restore','to',0,redis.call('dump','k000'),"
                       "'replace',unpack(ARGV))) 0 " +
                           options);
  };
  limit("allkeys-lru");
  fill('k', 1);
  ASSERT_EQ(restore("IDLETIME 1000"), "OK");
  EXPECT_EQ(cluster.ask(leader, "OBJECT IDLETIME to"), "1000");
  EXPECT_EQ(cluster.ask(follower, "OBJECT IDLETIME to"), "1000");
  ASSERT_EQ(restore("IDLETIME 9223372036854775807"), "OK");
  EXPECT_EQ(cluster.ask(follower, "OBJECT IDLETIME to"), "31536000");
  limit("allkeys-lfu");
  fill('k', 1);
  ASSERT_EQ(restore("FREQ 100"), "OK");
  EXPECT_EQ(cluster.ask(leader, "OBJECT FREQ to"), "100");
}

TEST_F(EvictionTest, TheLogicalSizeFollowsCollectionsAndRestarts) {
  for (int i = 0; i < 20; ++i) {
    cluster.ask(leader, fmt::format("HSET h f{} {}", i, value()));
    cluster.ask(leader, "APPEND s " + value());
  }
  cluster.ask(leader, "RENAME h other");
  cluster.run_for(20s);
  const auto bytes = table(leader).logical_bytes();
  EXPECT_NEAR(static_cast<double>(bytes), 40.0 * static_cast<double>(value().size()), 600);
  cluster.crash(follower);
  cluster.start(follower);
  cluster.run_for(2s);
  EXPECT_EQ(table(follower).logical_bytes(), bytes);
  cluster.ask(leader, "DEL other s");
  EXPECT_EQ(table(leader).logical_bytes(), 0U);
}

}  // namespace
}  // namespace kvorum::node::eviction_test
