// Ordered keyspaces that come and go while the cluster runs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node {
namespace {

using testing::AnyOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

void restart_all(TestCluster& cluster, std::uint32_t nodes) {
  for (std::uint32_t id = 1; id <= nodes; ++id) {
    cluster.crash(id);
  }
  for (std::uint32_t id = 1; id <= nodes; ++id) {
    cluster.start(id);
  }
  cluster.wait_leader();
}

// Whether no node's disk has a partition from `first` on.
bool none_from(TestCluster& cluster, std::uint32_t nodes, std::uint32_t first) {
  for (std::uint32_t id = 1; id <= nodes; ++id) {
    const auto stored = *cluster.node(id).store->partitions();
    if (!stored.empty() && stored.back().value() >= first) {
      return false;
    }
  }
  return true;
}

constexpr std::uint32_t kFirst = 14;  // behind those of main and fast

TEST(OrderedKeyspace, FlushAllFromADatabaseThatIsDroppedMeanwhileHasAnUnknownOutcome) {
  TestCluster cluster(3);
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(1, "SET k v"), "OK");
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE db5"), "OK");
  const auto conn = cluster.connect(1);
  cluster.send(1, conn, words("SELECT 5"));
  cluster.send(1, cluster.connect(1), words("KV.KEYSPACE DROP db5"));
  for (const auto* line : {"FLUSHALL", "SELECT 0", "INCR n"}) {
    cluster.send(1, conn, words(line));
  }
  cluster.run_for(2s);
  EXPECT_THAT(cluster.replies(1, conn), ElementsAre("OK", StartsWith("-UNKNOWN"), "OK", "1"));
}

// Partition N + 1 belongs to database N.
class ManyDatabases : public testing::Test {
 protected:
  static constexpr std::uint32_t kDatabases = 8;
  static constexpr Duration kRoundTrip = 100ms;

  void SetUp() override {
    cluster_.wait_leader();
    cluster_.run_for(3s);
  }
  void delay_links() {
    for (const std::uint32_t from : {1, 2, 3}) {
      for (const std::uint32_t to : {1, 2, 3}) {
        cluster_.delays[{NodeId(from), NodeId(to)}] = kRoundTrip / 2;
      }
    }
    cluster_.run_for(3s);
  }
  const raft::Raft& group(std::uint32_t database) {
    return *cluster_.node(1).node->group(PartitionId(database + 1));
  }
  std::string ask(std::uint32_t node, std::uint32_t database, const std::string& line) {
    return TestClient(cluster_, node, std::to_string(database)).ask(line);
  }

  TestCluster cluster_{3, 1, [](Options& options) {
                         options.main.partitions = 1;
                         options.databases = kDatabases;
                       }};
};

TEST_F(ManyDatabases, FlushAllLogsNothingInEmptyOnes) {
  ASSERT_EQ(ask(1, 3, "SET k v"), "OK");
  cluster_.run_for(200ms);
  std::vector<Index> before;
  for (std::uint32_t database = 0; database < kDatabases; ++database) {
    before.push_back(group(database).last_index());
  }
  ASSERT_EQ(ask(1, 0, "FLUSHALL"), "OK");
  cluster_.run_for(200ms);
  unsigned longer_logs = 0;
  for (std::uint32_t database = 0; database < kDatabases; ++database) {
    longer_logs += group(database).last_index() > before[database] ? 1U : 0U;
  }
  EXPECT_THAT(longer_logs, AnyOf(2U, 3U)) << "3 if a round was the last to finish";
  EXPECT_EQ(ask(2, 3, "DBSIZE"), "0");
}

TEST_F(ManyDatabases, FlushAllEmptiesOneThatOnlyLooksEmpty) {
  const auto leader = group(3).leader().value();
  const auto lagging = leader % 3 + 1;
  TestClient client(cluster_, lagging, "0");
  cluster_.deaf.emplace(NodeId(lagging), PartitionId(4));
  ASSERT_EQ(ask(leader, 3, "SET k v"), "OK");
  cluster_.deaf.clear();
  EXPECT_EQ(client.ask("FLUSHALL"), "OK");
  EXPECT_EQ(ask(leader, 3, "DBSIZE"), "0");
}

TEST_F(ManyDatabases, FlushAllDoesNothingAtAnIsolatedNode) {
  cluster_.isolate(1);
  cluster_.run_for(3s);
  EXPECT_THAT(ask(1, 0, "FLUSHALL"), StartsWith("-NOLEADER"));
}

TEST_F(ManyDatabases, WorkRunsInAllOfThemAtOnce) {
  for (std::uint32_t database = 0; database < kDatabases; ++database) {
    ASSERT_EQ(ask(1, database, "SET k v"), "OK");
  }
  delay_links();
  for (const auto* const line : {"FLUSHALL", "SCRIPT LOAD return(1)", "FUNCTION FLUSH"}) {
    const auto began = cluster_.now().mono;
    EXPECT_THAT(ask(1, 0, line), testing::Not(StartsWith("-")));
    EXPECT_LT((cluster_.now().mono - began) / kRoundTrip, std::int64_t{kDatabases}) << line;
  }
}

TEST(OrderedKeyspace, ServesEverythingThatMainServes) {
  TestCluster cluster(3);
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(2, "KV.KEYSPACE CREATE four ordered partitions=4"), "OK");
  TestClient one(cluster, 1, "four"), three(cluster, 3, "four");
  for (int i = 0; i < 40; ++i) {
    ASSERT_EQ(one.ask("SET key" + std::to_string(i) + " v"), "OK");
  }
  for (const auto* level : {"linearizable", "sequential", "prefix"}) {
    EXPECT_THAT(three.ask(std::string("KV.AT ") + level + " GET key7"), AnyOf("\"v\"", "nil"));
  }
  EXPECT_EQ(three.ask("GET key7"), "\"v\"");
  EXPECT_EQ(three.ask("DBSIZE"), "40");
  EXPECT_EQ(three.ask("INCR n"), "1");
  EXPECT_THAT(three.ask("MSET a 1 b 2 c 3"), StartsWith("-CROSSSLOT"));
  EXPECT_EQ(three.ask("MSET {t}a 1 {t}b 2"), "OK");
  EXPECT_EQ(three.ask("KV.AT quorum GET n"), "\"1\"");
  EXPECT_THAT(three.ask("KV.AT all GET n"), StartsWith("-LEVEL"));
  EXPECT_EQ(three.ask("SET t v PX 50"), "OK");
  cluster.run_for(100ms);
  EXPECT_EQ(one.ask("GET t"), "nil");
  EXPECT_THAT(one.ask("KV.WHERE key7"), HasSubstr("\"partition\" 1"));
  EXPECT_THAT(one.ask("KV.SEARCH key7"), HasSubstr("[3 [\"v\" "));
  EXPECT_EQ(cluster.ask(1, "GET key7"), "nil") << "main is another keyspace";
  restart_all(cluster, 3);
  EXPECT_EQ(TestClient(cluster, 2, "four").ask("DBSIZE"), "43");
  EXPECT_EQ(TestClient(cluster, 2, "four").ask("FLUSHDB"), "OK");
  EXPECT_EQ(TestClient(cluster, 1, "four").ask("DBSIZE"), "0");
}

TEST(OrderedKeyspace, AScanWithoutCountTakesOneCallForAHundredKeys) {
  TestCluster cluster(1, 1, [](Options& options) { options.main.partitions = 1; });
  cluster.wait_leader();
  TestClient client(cluster, 1, "0");
  std::string fill = "MSET";
  for (int i = 0; i < 950; ++i) {
    fill += " k" + std::to_string(i) + " v";
  }
  ASSERT_EQ(client.ask(fill), "OK");
  int calls = 0;
  for (std::string cursor; cursor != "0" && calls < 100; ++calls) {
    const auto page = client.ask("SCAN " + (cursor.empty() ? "0" : cursor));
    cursor = page.substr(2, page.find('"', 2) - 2);
  }
  EXPECT_EQ(calls, 10);
}

TEST(Databases, ANumberThatAnotherKeyspaceHasIsNotGivenAgain) {
  TestCluster cluster(3);
  cluster.wait_leader();
  EXPECT_THAT(cluster.ask(2, "KV.KEYSPACE CREATE db1 ordered"), HasSubstr("KV.KEYSPACE DROP fast"));
  ASSERT_EQ(cluster.ask(2, "KV.KEYSPACE DROP fast"), "OK");
  ASSERT_EQ(cluster.ask(2, "KV.KEYSPACE CREATE db1 ordered"), "OK");
  TestClient one(cluster, 1, "1");
  EXPECT_EQ(one.ask("INCR n"), "1");
}

TEST(Databases, AreAlikeAndFlushedTogether) {
  for (const bool leaderless : {false, true}) {
    TestCluster cluster(3, 1, [&](Options& options) {
      options.databases = 3;
      if (leaderless) {
        options.main = *parse_keyspace("main", {"leaderless", "w=2", "r=2"}, 3);
      }
    });
    TestClient zero(cluster, 1, "0"), two(cluster, 2, "2"), fast(cluster, 3, "fast");
    for (auto* client : {&zero, &two, &fast}) {
      ASSERT_EQ(client->ask("SET k v"), "OK");
      ASSERT_EQ(client->ask("FLUSHDB"), "OK");
      ASSERT_EQ(client->ask("SET k again"), "OK");
    }
    EXPECT_EQ(zero.ask("GET k"), "\"again\"");
    EXPECT_EQ(two.ask("FLUSHALL"), "OK");
    EXPECT_EQ(zero.ask("GET k"), "nil");
    EXPECT_EQ(two.ask("GET k"), "nil");
    EXPECT_EQ(fast.ask("GET k"), "\"again\"");
    EXPECT_EQ(fast.ask("FLUSHALL"), "OK");
    EXPECT_EQ(fast.ask("GET k"), "nil");
    EXPECT_EQ(cluster.ask(1, "KV.KEYSPACE LIST"), R"(["main" "db1" "db2" "fast"])");
    EXPECT_EQ(cluster.ask(1, "SELECT 5"),
              "-ERR DB index is out of range; create it with KV.KEYSPACE CREATE db5");
    if (!leaderless) {
      EXPECT_EQ(two.ask("MULTI"), "OK");
      EXPECT_THAT(two.ask("FLUSHALL"), HasSubstr("FLUSHDB"));
      EXPECT_THAT(two.ask("EXEC"), StartsWith("-EXECABORT"));
    }
  }
}

TEST(OrderedKeyspace, ADropAnswersWhatIsUnderWayAndLeavesNothing) {
  TestCluster cluster(3);
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE two partitions=2"), "OK");
  std::vector<TestClient> clients;
  for (std::uint32_t at = 1; at <= 3; ++at) {
    clients.emplace_back(cluster, at, "two");
  }
  for (const auto* key : {"a", "b", "c", "d"}) {
    ASSERT_EQ(clients[0].ask(std::string("SET ") + key + " 1"), "OK");
  }
  const std::vector<std::string> lines{"INCR a", "GET a",  "INCR b",   "GET b",    "KEYS *",
                                       "INCR c", "DBSIZE", "FLUSHDB",  "INCR d",   "KV.SEARCH a",
                                       "GET d",  "SCAN 0", "KV.LEVEL", "SELECT 0", "PING"};
  const auto before = clients[0].count();
  const auto dropper = cluster.connect(2);
  cluster.send(2, dropper, {"KV.KEYSPACE", "DROP", "two"});
  for (auto& client : clients) {
    for (const auto& line : lines) {
      client.send(line);
    }
  }
  ASSERT_TRUE(cluster.run_until([&] { return !cluster.replies(2, dropper).empty(); }));
  EXPECT_EQ(cluster.replies(2, dropper).back(), "OK");
  cluster.run_for(1s);
  EXPECT_EQ(clients[0].count(), before + lines.size());
  for (auto& client : clients) {
    EXPECT_EQ(client.last(), "PONG") << "all is answered, in its place";
  }
  EXPECT_TRUE(none_from(cluster, 3, kFirst));
  restart_all(cluster, 3);
  EXPECT_TRUE(none_from(cluster, 3, kFirst));
  ASSERT_EQ(cluster.ask(3, "KV.KEYSPACE CREATE two partitions=2"), "OK");
  EXPECT_EQ(TestClient(cluster, 1, "two").ask("DBSIZE"), "0");
  EXPECT_EQ(TestClient(cluster, 2, "two").ask("INCR a"), "1");
}

// Who leads a group, as node 1 sees it.
std::uint32_t leader_of(TestCluster& cluster, std::uint32_t partition) {
  const auto* group = cluster.node(1).node->group(PartitionId(partition));
  return group == nullptr ? 0 : group->leader().value();
}

// The keyspace's leader cannot be reached, group 0's can.
TEST(OrderedKeyspace, WritesThatHaveBegunAreUnknownAndTheRestIsRefused) {
  bool met = false;
  for (std::uint64_t seed = 1; seed <= 20 && !met; ++seed) {
    TestCluster cluster(3, seed);
    cluster.wait_leader();
    ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE other"), "OK");
    ASSERT_EQ(TestClient(cluster, 1, "other").ask("SET a 1"), "OK");
    const auto meta = leader_of(cluster, 0), leader = leader_of(cluster, kFirst);
    if (meta == leader || meta == 0) {
      continue;
    }
    met = true;
    const auto at = 6 - meta - leader;
    TestClient writer(cluster, at, "other"), reader(cluster, at, "other");
    TestClient mixed(cluster, at, "other");
    ASSERT_EQ(writer.ask("SET a 2"), "OK");
    cluster.cut(at, leader);
    writer.send("SET a 3");
    reader.send("GET a");
    mixed.send("GET a");
    mixed.send("SET a 4");
    mixed.send("MODULE LIST");
    mixed.send("SET a 5");
    cluster.run_for(50ms);
    const auto dropper = cluster.connect(meta);
    cluster.send(meta, dropper, {"KV.KEYSPACE", "DROP", "other"});
    ASSERT_TRUE(cluster.run_until([&] { return mixed.last().starts_with("-NOKEYSPACE"); }, 2s));
    EXPECT_EQ(writer.last(), "-UNKNOWN the keyspace was dropped while the command was in progress");
    EXPECT_THAT(reader.last(), StartsWith("-NOKEYSPACE"));
    const auto& all = cluster.replies(at, mixed.conn());
    EXPECT_THAT(std::vector(all.end() - 4, all.end()),
                ElementsAre(StartsWith("-NOKEYSPACE"), StartsWith("-UNKNOWN"), "[]",
                            StartsWith("-NOKEYSPACE")));
  }
  EXPECT_TRUE(met);
}

TEST(OrderedKeyspace, ADropAtAnyMomentSurvivesCrashes) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    TestCluster cluster(3, seed, [](Options& options) {
      options.checkpoint_interval = 20ms;
      options.log_keep_bytes = 1;
    });
    cluster.wait_leader();
    ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE two partitions=2"), "OK");
    {
      TestClient client(cluster, 1, "two");
      for (int i = 0; i < 20; ++i) {
        ASSERT_EQ(client.ask("SET key" + std::to_string(i) + " " + std::string(100, 'v')), "OK");
      }
    }
    cluster.crash(3);  // it comes back while the others have cut their logs, or dropped it all
    for (int i = 0; i < 20; ++i) {
      ASSERT_EQ(TestClient(cluster, 2, "two").ask("INCR n"), std::to_string(i + 1));
    }
    cluster.run_for(100ms);
    cluster.start(3);
    const auto dropper = cluster.connect(1);
    cluster.run_for(std::chrono::milliseconds(seed));
    cluster.send(1, dropper, {"KV.KEYSPACE", "DROP", "two"});
    cluster.run_for(std::chrono::microseconds(100 * seed));
    restart_all(cluster, 3);
    const auto dropped = cluster.ask(2, "KV.KEYSPACE DROP two");
    EXPECT_THAT(dropped, AnyOf("OK", StartsWith("-NOKEYSPACE")));
    ASSERT_TRUE(cluster.run_until([&] { return none_from(cluster, 3, kFirst); })) << seed;
    ASSERT_EQ(cluster.ask(3, "KV.KEYSPACE CREATE two partitions=2"), "OK");
    EXPECT_EQ(TestClient(cluster, 1, "two").ask("DBSIZE"), "0");
    EXPECT_EQ(TestClient(cluster, 2, "two").ask("SET k v"), "OK");
    EXPECT_EQ(TestClient(cluster, 3, "two").ask("GET k"), "\"v\"");
  }
}

}  // namespace
}  // namespace kvorum::node
