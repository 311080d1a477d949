// Keyspaces with conflict=merge over whole nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "node/tests/test_client.h"

namespace kvorum::node::merge_test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

class MergeKeyspace : public testing::Test {
 protected:
  void create(const std::string& options = "leaderless") {
    cluster.wait_leader();
    ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE m conflict=merge " + options), "OK");
  }
  TestClient at(std::uint32_t node) { return {cluster, node, "m"}; }
  void converge() {
    ASSERT_TRUE(cluster.run_until([&] { return same_digests(cluster, 3, "m"); }, 60s));
  }

  TestCluster cluster{3};
};

TEST_F(MergeKeyspace, ServesAPipelineInOrderAtEveryLevel) {
  create("level=causal");
  auto client = at(2);
  for (const auto* level : {"eventual", "session", "causal", "quorum", "all", "w=2,sloppy"}) {
    ASSERT_EQ(client.ask(std::string("KV.LEVEL ") + level), "OK");
    EXPECT_THAT(client.packet({"SET n 5", "INCR n", "GET n", "HSET h f 1", "HINCRBY h f 2",
                               "HGETALL h", "SADD s a", "SREM s a", "SADD s a", "SMEMBERS s",
                               "EXPIRE s 100", "TTL s", "DEL n h s none", "EXISTS n h s"}),
                ElementsAre("OK", "6", "\"6\"", "1", "3", R"(["f" "3"])", "1", "1", "1", R"(["a"])",
                            "1", "100", "3", "0"))
        << level;
  }
}

TEST_F(MergeKeyspace, AReadRepairsALongGapOfALargeKeyAtOnce) {
  create();
  const auto add_members = [&](int first, int end) {
    for (int i = first; i < end; ++i) {
      ASSERT_EQ(at(1).ask("SADD s " + std::to_string(i) + std::string(4000, 'm')), "1");
    }
  };
  add_members(0, 100);
  converge();
  cluster.isolate(3);
  add_members(100, 300);
  cluster.heal();
  cluster.isolate(2);
  ASSERT_TRUE(cluster.run_until([&] { return at(1).ask("KV.AT quorum EXISTS other") == "0"; }));
  EXPECT_EQ(at(1).ask("KV.AT quorum SCARD s"), "300");
}

TEST_F(MergeKeyspace, NodesWithoutAReplicaForwardReadsWritesAndErrors) {
  create("leaderless n=1");
  for (std::uint32_t node = 1; node <= 3; ++node) {
    EXPECT_THAT(at(node).packet({"ZINCRBY z 1.5 m", "ZRANGE z 0 -1", "INCR z", "GET z", "DEL z"}),
                ElementsAre("\"1.5\"", R"(["m"])", StartsWith("-WRONGTYPE"),
                            StartsWith("-WRONGTYPE"), "1"));
  }
}

struct MergeBehindSlowLink : MergeKeyspace {
  void delay(std::uint32_t from, std::uint32_t to, Duration time) {
    cluster.delays = {{{NodeId(from), NodeId(to)}, time}};
  }
  void expect_timely_expiry(const auto& slow_down) {
    create("level=quorum");
    for (std::uint32_t from = 1; from <= 3; ++from) {  // one of them leads group 0
      const auto to = from % 3 + 1;
      const auto key = "hits" + std::to_string(from);
      slow_down(from, to);
      cluster.run_for(6s);
      auto third = at(to % 3 + 1);
      ASSERT_EQ(third.ask("SET " + key + " 1 PX 100"), "OK");
      cluster.run_for(300ms);
      EXPECT_EQ(at(to).ask("INCRBY " + key + " 5"), "5");
      cluster.delays.clear();
      cluster.run_for(3s);
      EXPECT_EQ(third.ask("KV.AT all GET " + key), "\"5\"");
    }
  }
};

TEST_F(MergeBehindSlowLink, ASuddenDelayDoesNotDelayExpiry) {
  expect_timely_expiry([&](auto from, auto to) { delay(from, to, 1500ms); });
}

TEST_F(MergeBehindSlowLink, AGrowingDelayDoesNotDelayExpiry) {
  expect_timely_expiry([&](auto from, auto to) {
    for (auto time = 10ms; time <= 1500ms; time += 10ms) {
      delay(from, to, time);
      cluster.run_for(100ms);
    }
  });
}

TEST_F(MergeBehindSlowLink, ARestartDoesNotDelayExpiry) {
  expect_timely_expiry([&](auto from, auto to) {
    delay(from, to, 1500ms);
    cluster.run_for(3s);
    cluster.crash(to);
    cluster.start(to);
    cluster.run_for(10s);
  });
}

TEST_F(MergeBehindSlowLink, ARestartBehindAVerySlowLinkDoesNotDelayExpiry) {
  expect_timely_expiry([&](auto from, auto to) {
    delay(from, to, 3s);
    cluster.run_for(4s);
    cluster.crash(to);
    cluster.start(to);
    cluster.run_for(20s);
  });
}

TEST_F(MergeBehindSlowLink, AWrongWallClockOfTheLeaderDoesNotDelayExpiry) {
  expect_timely_expiry([&](auto from, auto to) {
    for (std::uint32_t id = 1; id <= 3; ++id) {
      cluster.node(id).clock_ms = id == from ? 10'000 : 0;
    }
    delay(from, to, 1500ms);
  });
}

TEST_F(MergeKeyspace, ServesSeveralKeysOneByOne) {
  create();
  auto client = at(1);
  EXPECT_EQ(client.ask("MSET a 1 b 2 a 3"), "OK");
  EXPECT_EQ(client.ask("SADD s x"), "1");
  EXPECT_EQ(client.ask("MGET a s none b a"), R"(["3" nil nil "2" "3"])");
  EXPECT_EQ(client.ask("MGET s"), "[nil]");
  EXPECT_EQ(client.ask("KV.AT all MGET a"), R"(["3"])");
  EXPECT_EQ(client.ask("EXISTS a s none a"), "3");
  EXPECT_EQ(client.ask("DBSIZE"), "3");
  EXPECT_EQ(client.ask("SCAN 0 TYPE set COUNT 100"), R"(["0" ["s"]])");
  EXPECT_EQ(client.ask("OBJECT REFCOUNT s"), "1");
}

TEST_F(MergeKeyspace, DelexWithoutAConditionDeletes) {
  create();
  EXPECT_THAT(at(1).packet({"SET k v", "DELEX k IFEQ v", "DELEX k", "DELEX k", "EXISTS k"}),
              ElementsAre("OK", StartsWith("-REFUSED"), "1", "0", "0"));
}

TEST_F(MergeKeyspace, BothSidesOfAPartitionKeepTheirWrites) {
  create();
  auto one = at(1), three = at(3);
  ASSERT_EQ(one.ask("KV.AT all HSET cart milk 1 tea 1"), "2");
  cluster.isolate(3);
  EXPECT_THAT(one.packet({"INCRBY n 2", "DEL cart", "HSET h f old"}), ElementsAre("2", "1", "1"));
  cluster.run_for(10ms);
  EXPECT_THAT(three.packet({"INCRBY n 3", "HINCRBY cart tea 4", "HSET h f new"}),
              ElementsAre("3", "5", "1"));
  cluster.heal();
  converge();
  std::string conflicts;
  for (std::uint32_t node = 1; node <= 3; ++node) {
    EXPECT_THAT(at(node).packet({"GET n", "HGETALL cart", "HGET h f"}),
                ElementsAre("\"5\"", R"(["tea" "4"])", "\"new\""));
    conflicts += at(node).ask("KV.CONFLICTS h");
  }
  EXPECT_THAT(conflicts, AllOf(HasSubstr(R"("lost" "old")"), HasSubstr(R"("element" "f")")));
  EXPECT_THAT(
      one.ask("KV.SEARCH n VECTORS"),
      AllOf(HasSubstr(R"([1 ["5" )"), HasSubstr(R"("total" "2")"), HasSubstr(R"("total" "3")")));
  EXPECT_THAT(one.ask("KV.DUMP"), HasSubstr(R"(["cart" [[["tea" "4"] )"));
}

TEST_F(MergeKeyspace, AQuorumRemovalSeesAnAcknowledgedAddThatItsNodeLacks) {
  create();
  auto one = at(1), three = at(3);
  cluster.cut(1, 3);
  cluster.run_for(1s);
  ASSERT_EQ(one.ask("KV.AT quorum SADD s a"), "1");
  EXPECT_THAT(three.packet({"KV.AT quorum SREM s a", "SADD s b", "SMEMBERS s"}),
              ElementsAre("1", "1", R"(["b"])"));
}

TEST_F(MergeKeyspace, AQuorumIncrementSeesARenewalThatItsNodeLacks) {
  create();
  auto one = at(1), two = at(2), three = at(3);
  cluster.cut(1, 3);
  cluster.run_for(2s);
  ASSERT_EQ(two.ask("KV.AT all SET n 5 PX 200"), "OK");
  ASSERT_EQ(one.ask("KV.AT quorum PERSIST n"), "1");
  cluster.run_for(300ms);
  ASSERT_EQ(three.ask("DBSIZE"), "0") << "it has not heard of the renewal";
  EXPECT_EQ(three.ask("KV.AT quorum INCR n"), "6");
}

TEST_F(MergeKeyspace, ASessionCarriesAllThatItsRecordHadToAnotherNode) {
  create();
  auto one = at(1), two = at(2), three = at(3);
  cluster.isolate(3);
  ASSERT_EQ(one.ask("KV.AT w=2 INCRBY n 10"), "10");
  ASSERT_EQ(two.ask("KV.AT session INCR n"), "11");
  const auto token = two.ask("KV.SESSION");
  ASSERT_EQ(three.ask("KV.SESSION " + token.substr(1, token.size() - 2)), "OK");
  EXPECT_THAT(three.ask("KV.AT session INCR n"), StartsWith("-"));
  cluster.heal();
  EXPECT_EQ(three.ask("KV.AT session INCR n"), "12");
}

TEST_F(MergeKeyspace, RefusesWhatNeedsAgreement) {
  create();
  auto client = at(1);
  for (const auto* line : {"SET k v NX",        "SETNX k v",    "GETSET k v",
                           "GETDEL k",          "APPEND k v",   "SETBIT k 1 1",
                           "EXPIRE k 5 LT",     "HSETNX k f v", "ZADD k CH NX 1 m",
                           "GEOADD k XX 1 1 m", "SPOP k",       "ZPOPMIN k",
                           "LPUSH k v",         "LLEN k",       "HEXPIRE k 5 FIELDS 1 f",
                           "SUNION a b",        "RENAME a b",   "SORT_RO k BY w*",
                           "RESTORE k 0 x",     "WATCH k"}) {
    EXPECT_THAT(client.ask(line), AllOf(StartsWith("-REFUSED"), HasSubstr("needs agreement")))
        << line;
  }
  for (const auto* line : {"XADD k * f v", "BLPOP k 1", "EVAL return 0"}) {
    EXPECT_THAT(client.ask(line), AllOf(StartsWith("-REFUSED"), HasSubstr("ordered"))) << line;
  }
  EXPECT_EQ(client.ask("DBSIZE"), "0");
  EXPECT_THAT(client.ask("KV.KEYSPACE ALTER m conflict=lww"), HasSubstr("is fixed"));
  TestClient plain(cluster, 1);
  EXPECT_THAT(plain.ask("INCR k"), AllOf(StartsWith("-REFUSED"), HasSubstr("conflict=merge")));
  EXPECT_THAT(plain.ask("LPUSH k v"), Not(HasSubstr("conflict=merge")));
}

TEST(MergeRestart, PatchesInTheLogApplyToRecordsThatWouldBeCold) {
  TestCluster cluster(1, 1, [](Options& options) {
    options.journal_bytes = 1;
    options.memory_budget = 1;
  });
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE m leaderless conflict=merge durability=fsync"),
            "OK");
  TestClient client(cluster, 1, "m");
  for (int i = 0; i < 300; ++i) {
    ASSERT_EQ(client.ask("SADD s member-" + std::to_string(i)), "1");
  }
  cluster.crash(1);
  cluster.start(1);
  cluster.wait_leader();
  EXPECT_EQ(TestClient(cluster, 1, "m").ask("SCARD s"), "300");
}

TEST(MergeVersion, MainMayMergeFromTheStart) {
  TestCluster cluster(3, 1, [](Options& options) {
    options.main = parse_keyspace("main", {"leaderless", "conflict=merge"}, 3).value();
  });
  cluster.run_for(5s);  // `main` has no leader to wait for
  EXPECT_EQ(TestClient(cluster, 2, "main").ask("KV.AT all HINCRBY h f 2"), "2");
  EXPECT_EQ(TestClient(cluster, 3, "main").ask("HGET h f"), "\"2\"");
}

}  // namespace
}  // namespace kvorum::node::merge_test
