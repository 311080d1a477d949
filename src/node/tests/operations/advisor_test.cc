// KV.ADVISE on whole nodes.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/tests/forwarding_fixture.h"
#include "node/tests/test_client.h"

namespace kvorum::node::advisor_test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// The report from the row of this prefix to the end of its warnings; empty if it has none.
std::string row_in(const std::string& report, const std::string& prefix) {
  const auto start = report.find(fmt::format(R"("prefix" "{}")", prefix));
  return start == std::string::npos ? "" : report.substr(start, report.find("]]", start) - start);
}

auto objects(const std::string& reason) {
  return AllOf(HasSubstr(R"("command" nil)"), HasSubstr(reason));
}

struct Advisor : testing::Test {
  void SetUp() override {
    leader = cluster.wait_leader();
    follower = leader % 3 + 1;
    cluster.run_for(3s);
  }
  std::string row(const std::string& prefix) {
    return row_in(cluster.ask(leader, "KV.ADVISE"), prefix);
  }
  static std::int64_t number(const std::string& fields, const std::string& name) {
    const auto at = fields.find('"' + name + "\" ");
    return at == std::string::npos ? -1 : std::stoll(fields.substr(at + name.size() + 3));
  }
  // The follower misses these writes, and hears of them `delay` after the reads have arrived.
  void read_while_behind(const std::vector<std::string>& writes,
                         const std::vector<std::string>& reads, Duration delay) {
    TestClient reader(cluster, follower, "main");
    cluster.run_for(100ms);
    cluster.deaf.insert({NodeId(follower), PartitionId(1)});
    TestClient(cluster, leader, "main").packet(writes);
    const auto expected = reader.count() + reads.size();
    for (const auto& read : reads) {
      reader.send(read);
    }
    cluster.run_for(delay);
    cluster.deaf.clear();
    ASSERT_TRUE(cluster.run_until([&] { return reader.count() == expected; }));
  }

  // Repeats the commands through the follower, with "#" replaced by the number of the round.
  void repeat(const std::vector<std::string>& commands) {
    TestClient client(cluster, follower, "main");
    for (int round = 0; round < 40; ++round) {
      for (auto command : commands) {
        if (const auto at = command.find('#'); at != std::string::npos) {
          command.replace(at, 1, std::to_string(100 + round));
        }
        client.ask(command);
        cluster.run_for(10ms);
      }
    }
  }
  void read_often(const std::string& key) {
    TestClient(cluster, follower, "main").packet(std::vector<std::string>(40, "GET " + key));
  }
  // Most reads of the prefix are then of an old key.
  void load_and_read(const std::string& key) {
    cluster.ask(leader, "SET " + key + " x");
    cluster.run_for(3s);
    read_often(key);
  }
  std::uint32_t third() const { return follower % 3 + 1; }

  TestCluster cluster{3};
  std::uint32_t leader = 0;
  std::uint32_t follower = 0;
};

TEST_F(Advisor, IgnoresTheReadinessProbe) {
  cluster.ask(leader, "KV.AT quorum GET kvorum:ready");
  EXPECT_EQ(row("kvorum:"), "");
  cluster.ask(leader, "GET kvorum:other");
  EXPECT_EQ(number(row("kvorum:"), "reads"), 1);
}

TEST_F(Advisor, CountsWhatADelayedFollowerWouldHaveServedStale) {
  TestClient(cluster, leader, "main").packet({"MSET a:1 x a:2 x a:3 x", "HSET h:1 f x"});
  read_while_behind({"SET a:1 y", "DEL a:2", "SET a:4 y", "HSET h:1 f y"},
                    {"GET a:1", "GET a:2", "GET a:3", "GET a:4", "GET a:5", "HGET h:1 f"}, 100ms);
  const auto strings = row("a:");
  EXPECT_EQ(number(strings, "reads"), 5);
  EXPECT_EQ(number(strings, "writes"), 6);
  EXPECT_EQ(number(strings, "samples"), 5);
  EXPECT_EQ(number(strings, "stale_samples"), 3);
  EXPECT_EQ(number(strings, "stale_ppm"), 600'000);
  EXPECT_GE(number(strings, "saved_usec"), 100'000);
  EXPECT_GE(number(strings, "stale_mean_usec"), 100'000);
  EXPECT_THAT(strings, AllOf(HasSubstr("3 of 5 (too few)"), HasSubstr(R"("command" nil)")));
  EXPECT_EQ(number(row("h:"), "stale_samples"), 1);
}

TEST_F(Advisor, AConnectionsOwnWriteIsNotStaleness) {
  EXPECT_THAT(TestClient(cluster, follower, "main").packet({"SET a:1 x", "GET a:1"}),
              ElementsAre("OK", "\"x\""));
  const auto seen = row("a:");
  EXPECT_EQ(number(seen, "samples"), 1);
  EXPECT_EQ(number(seen, "stale_samples"), 0);
  EXPECT_EQ(number(seen, "saved_usec"), 0);
}

TEST_F(Advisor, AFailedReadCountsAsStaleAndALocalOneAsNothing) {
  cluster.isolate(follower);
  EXPECT_THAT(cluster.ask(follower, "GET a:1"), StartsWith("-"));
  EXPECT_EQ(cluster.ask(follower, "KV.AT prefix GET a:1"), "nil");
  cluster.heal();
  const auto seen = row("a:");
  EXPECT_EQ(number(seen, "reads"), 2);
  EXPECT_EQ(number(seen, "local_reads"), 1);
  EXPECT_EQ(number(seen, "samples"), 1);
  EXPECT_EQ(number(seen, "failed_samples"), 1);
  EXPECT_EQ(number(seen, "stale_ppm"), 1'000'000);
}

TEST_F(Advisor, NoLockEscapesOnABusyNode) {
  TestClient client(cluster, follower, "main");
  client.packet(std::vector<std::string>(5000, "GET a:1"));
  client.packet({"SET a:1 x NX", "SETNX a:2 x", "KV.IF 0 SET a:3 x", "MULTI", "HINCRBY a:4 f 1",
                 "EXEC", "KV.ONCE OPEN 7", "KV.ONCE 7 1 INCR a:5", "WATCH a:6", "UNWATCH"});
  const auto seen = row("a:");
  EXPECT_LT(number(seen, "samples"), 1000);
  EXPECT_EQ(number(seen, "locks"), 3);
  EXPECT_EQ(number(seen, "counters"), 2);
  EXPECT_EQ(number(seen, "watches"), 1);
  EXPECT_THAT(seen, HasSubstr(R"("command" nil)"));
}

TEST_F(Advisor, FindsAReadModifyWriteWithAnyCommandAndWhateverLiesBetween) {
  TestClient(cluster, leader, "main")
      .packet({"MSET price:1 5 stock:1 9 sess:1 x cart:1 x", "HSET account:1 balance 0"});
  repeat({"GET stock:1", "HGET account:1 balance", "GET sess:1", "GET cart:1", "GET price:1",
          "SET stock:1 #", "HSET account:1 balance #", "EXPIRE sess:1 #", "MULTI", "SET cart:1 #",
          "EXEC"});
  for (const auto* prefix : {"stock:", "account:", "sess:", "cart:"}) {
    EXPECT_EQ(number(row(prefix), "rewrites"), 40) << prefix;
    EXPECT_THAT(row(prefix), AllOf(HasSubstr(R"("command" nil)"), HasSubstr("lose an update")));
  }
  EXPECT_EQ(number(row("price:"), "rewrites"), 0);
}

TEST_F(Advisor, SuggestsALevelForACacheThatIsFilledAfterAMiss) {
  repeat({"GET page:#", "SET page:# x"});
  cluster.run_for(2s);
  read_often("page:100");
  EXPECT_THAT(row("page:"), AllOf(HasSubstr("page: bounded:1s"), HasSubstr("and 0% of the reads")));
  EXPECT_THAT(cluster.ask(leader, "KV.ADVISE"),
              HasSubstr("are a cache, 1 policy would save 100.0%"));
  EXPECT_THAT(row("page:"), HasSubstr(R"("condition" "if these keys are a cache")"));
}

TEST_F(Advisor, SuggestsNothingForAListOfRevokedTokens) {
  repeat({"GET revoked:#", "SET revoked:# 1"});
  EXPECT_THAT(row("revoked:"), objects("no sampled read found its key"));
}

TEST_F(Advisor, ItsLeaderlessSuggestionKeepsTheW) {
  ASSERT_EQ(cluster.ask(leader, "KV.KEYSPACE CREATE q leaderless"), "OK");
  ASSERT_EQ(cluster.ask(leader, "KV.KEYSPACE ALTER q level=quorum"), "OK");
  ASSERT_EQ(cluster.ask(leader, "KV.POLICY SET q all: all"), "OK");
  cluster.run_for(5s);
  TestClient client(cluster, follower, "q");
  client.packet({"SET page:1 x", "SET all:1 x"});
  cluster.run_for(3s);
  for (const auto& [prefix, level, w] : {std::tuple("page:", "r=1", 2), {"all:", "w=3,r=1", 3}}) {
    for (int i = 0; i < 40; ++i) {
      client.ask(fmt::format("GET {}1", prefix));
    }
    const auto command = fmt::format("KV.POLICY SET q {} {}", prefix, level);
    EXPECT_THAT(row(prefix), HasSubstr(command));
    ASSERT_EQ(client.ask(command), "OK");
    cluster.run_for(5s);
    EXPECT_THAT(client.ask(fmt::format("KV.RECEIPT SET {}1 y", prefix)),
                HasSubstr(fmt::format(R"("met" "w={},r=1")", w)));
  }
}

TEST_F(Advisor, SuggestsNothingForKeysThatAreReadJustAfterAWriteThroughAnotherNode) {
  for (const std::string keyspace : {"main", "fast"}) {
    TestClient writer(cluster, leader, keyspace);
    TestClient reader(cluster, follower, keyspace);
    for (int i = 10; i < 50; ++i) {
      writer.ask(fmt::format("SET {}:{} x", keyspace, i));
      cluster.run_for(50ms);
      reader.ask(fmt::format("KV.AT quorum GET {}:{}", keyspace, i));
    }
    EXPECT_THAT(row(keyspace + ":"), AllOf(HasSubstr(R"("command" nil)"),
                                           HasSubstr("100% of the reads came within a second")));
  }
}

TEST_F(Advisor, OneMissedTokenPreventsASuggestionAlsoAmongCachedPages) {
  load_and_read("app:1");
  repeat({"GET app:#", "SET app:# x"});
  EXPECT_THAT(row("app:"), HasSubstr("app: bounded:1s"));
  cluster.ask(leader, "GET app:2");  // a token that has expired
  cluster.ask(leader, "EXISTS app:3");
  read_while_behind({"SET app:3 x"}, {"GET app:3"}, 10ms);
  EXPECT_THAT(row("app:"), objects("as tokens"));
}

TEST_F(Advisor, RecognizesATokenThatOnlyTheLeaderReads) {
  load_and_read("token:1");
  cluster.ask(leader, "SET token:2 x");
  EXPECT_THAT(row("token:"), HasSubstr("token: bounded:1s"));
  cluster.ask(leader, "GET token:2");
  EXPECT_THAT(row("token:"), objects("as tokens"));
}

TEST_F(Advisor, ACacheMayBeMissedFilledAndReadOnThreeNodes) {
  load_and_read("page:1");
  cluster.ask(third(), "GET page:2");
  cluster.run_for(3s);
  read_while_behind({"SET page:2 x", "DEL page:1"}, {"GET page:2", "GET page:1", "GET page:1"},
                    10ms);
  EXPECT_THAT(row("page:"),
              AllOf(HasSubstr("page: bounded:1s"),
                    HasSubstr("by 44 samples, 2.28% of local reads would have missed a new key, 0% "
                              "returned an old value, and 4.55% found a deleted key")));
}

TEST_F(Advisor, ClientsThatMissTogetherAndInvalidationsAreNoRewrites) {
  load_and_read("page:1");
  TestClient fast(cluster, leader, "main");
  TestClient slow(cluster, third(), "main");
  fast.ask("DEL page:1");
  fast.ask("GET page:1");
  slow.ask("GET page:1");
  fast.ask("SET page:1 a");
  cluster.ask(follower, "GET page:1");
  slow.ask("SET page:1 b");
  cluster.run_for(2s);
  EXPECT_THAT(row("page:"), HasSubstr("page: bounded:1s"));
}

TEST_F(Advisor, DjangosPageCacheWritesTwoKeysAfterOneMiss) {
  const std::string header = ":1:views.decorators.cache.cache_header..0a1b";
  const std::string page = ":1:views.decorators.cache.cache_page..GET.0a1b.";
  TestClient site(cluster, follower, "main");
  site.ask("GET " + header);
  read_while_behind({"SET " + header + " h", "SET " + page + "en x"},
                    {"GET " + header, "GET " + page + "en"}, 10ms);
  site.packet({"GET " + header, "GET " + page + "de"});
  site.packet({"SET " + header + " h", "SET " + page + "de x"});
  cluster.run_for(3s);
  read_often(page + "en");
  EXPECT_THAT(row(":1:views.decorators."), HasSubstr("decorators. bounded:1s"));
}

TEST_F(Advisor, FindsAReadModifyWriteAcrossConnectionsAndNodes) {
  for (const std::string keyspace : {"main", "fast"}) {
    for (const auto at : {follower, leader}) {
      const auto prefix = fmt::format("{}{}:", keyspace, at);
      TestClient reader(cluster, follower, keyspace);
      TestClient writer(cluster, at, keyspace);
      for (int round = 0; round < 3; ++round) {
        reader.ask("KV.AT quorum GET " + prefix + "1");
        writer.ask("SET " + prefix + "1 x");
        cluster.run_for(2s);
      }
      EXPECT_THAT(row(prefix), objects("read-modify-write cycles (2 times)"));
    }
  }
}

TEST_F(Advisor, ManyMissesOfAnEmptyCartDoNotExcuseItsRewrites) {
  for (int connection = 0; connection < 5; ++connection) {
    cluster.ask(follower, "GET cart:1");
  }
  for (const auto* command : {"SET cart:1 a", "GET cart:1", "SET cart:1 a,b"}) {
    cluster.ask(follower, command);
  }
  EXPECT_THAT(row("cart:"), objects("lose an update"));
}

TEST_F(Advisor, ASpareMissDoesNotExcuseALaterReplacementOfACollection) {
  for (const auto* command : {"HGETALL cart:1", "HGETALL cart:1", "HSET cart:1 a 1"}) {
    cluster.ask(follower, command);
  }
  cluster.run_for(3s);
  cluster.ask(follower, "HGETALL cart:1");
  TestClient(cluster, follower, "main").packet({"MULTI", "DEL cart:1", "HSET cart:1 a 2", "EXEC"});
  EXPECT_THAT(row("cart:"), objects("lose an update"));
}

TEST_F(Advisor, TasksThatShareAConnectionMayMissAndFillTogether) {
  load_and_read("page:1");
  TestClient shared(cluster, follower, "main");
  shared.packet({"GET page:2", "GET page:2"});
  shared.packet({"SET page:2 a", "SET page:2 b", "GET page:2"});
  EXPECT_THAT(row("page:"), HasSubstr("page: bounded:1s"));
}

TEST_F(Advisor, OnABusyNodeOnlyTheCacheGetsASuggestion) {
  TestClient reader(cluster, follower, "main");
  TestClient writer(cluster, leader, "main");
  writer.packet({"SET page:1 x", "SET token:1 x"});
  cluster.run_for(3s);
  for (int round = 10; round < 50; ++round) {
    std::vector<std::string> reads(100, "GET token:1");
    reads.resize(200, "GET page:1");
    std::vector<std::string> writes;
    for (int page = 10; page < 30; ++page) {
      reads.push_back(fmt::format("GET page:{}{}", round, page));
      writes.push_back(fmt::format("SET page:{}{} x", round, page));
    }
    if (round == 40) {
      writes.emplace_back("SET token:2 x");
    }
    reader.packet(reads);
    writer.packet(writes);
    cluster.run_for(150ms);
  }
  EXPECT_LT(number(row("page:"), "samples"), 1000);
  EXPECT_THAT(row("page:"), HasSubstr("page: bounded:1s"));
  EXPECT_THAT(row("token:"), objects("only some requests were sampled"));
}

TEST_F(Advisor, CannotTellWhileANodeIsSilent) {
  load_and_read("page:1");
  cluster.isolate(third());
  EXPECT_THAT(row("page:"), objects("a node did not answer"));
}

TEST_F(Advisor, SuggestsNothingForQueues) {
  TestClient(cluster, follower, "main")
      .packet({"RPUSH queue:1 a b", "LPOP queue:1", "BRPOP queue:1 0", "GETDEL queue:2"});
  read_often("queue:3");
  EXPECT_EQ(number(row("queue:"), "queues"), 3);
  EXPECT_THAT(row("queue:"), AllOf(HasSubstr(R"("command" nil)"), HasSubstr("as queues")));
}

TEST_F(Advisor, IgnoresKeyBrowsersAndConnectionsWithNoTouch) {
  TestClient client(cluster, follower, "main");
  client.packet({"TYPE a:1", "PTTL a:1", "STRLEN a:1", "HLEN a:1", "CLIENT NO-TOUCH ON"});
  EXPECT_EQ(client.ask("GET a:1"), "nil");
  EXPECT_EQ(row("a:"), "");
}

TEST_F(Advisor, ItsCommandMakesTheReadsLocal) {
  TestClient client(cluster, follower, "main");
  load_and_read("cache:1");
  EXPECT_THAT(row("cache:"), HasSubstr("KV.POLICY SET main cache: bounded:1s"));
  ASSERT_EQ(client.ask("KV.POLICY SET main cache: bounded:1s"), "OK");
  cluster.run_for(100ms);
  client.ask("GET cache:1");
  const auto seen = row("cache:");
  EXPECT_EQ(number(seen, "local_reads"), 1);
  EXPECT_THAT(seen, AllOf(HasSubstr(R"("level" "bounded:1000ms")"), HasSubstr(R"("command" nil)")));
}

TEST_F(Advisor, ComparesLeaderlessRecordsAndCountsEachConflictOnce) {
  TestClient near(cluster, leader);
  TestClient far(cluster, follower);
  cluster.isolate(follower);
  EXPECT_THAT(near.packet({"SET a:1 x", "SET b:1 x"}), ElementsAre("OK", "OK"));
  EXPECT_EQ(far.ask("SET b:1 y"), "OK");
  cluster.run_for(100ms);
  cluster.heal();
  EXPECT_THAT(far.packet({"KV.AT all GET a:1", "KV.AT all GET a:2"}), ElementsAre("\"x\"", "nil"));
  ASSERT_TRUE(cluster.run_until([&] { return same_digests(cluster, 3); }));
  const auto seen = row("a:");
  EXPECT_EQ(number(seen, "samples"), 2);
  EXPECT_EQ(number(seen, "stale_samples"), 1);
  EXPECT_GE(number(seen, "stale_max_usec"), 90'000);
  EXPECT_EQ(number(row("b:"), "conflicts"), 1);
}

TEST_F(Advisor, AMergedValueIsStaleIfItLacksTheWriteOfAnyReplica) {
  ASSERT_EQ(cluster.ask(leader, "KV.KEYSPACE CREATE m leaderless conflict=merge"), "OK");
  cluster.run_for(1s);
  TestClient near(cluster, leader, "m");
  TestClient far(cluster, follower, "m");
  // Each node lacks the other's increment, whichever of them comes last in the context.
  EXPECT_THAT(near.packet({"KV.AT all INCR a:1", "KV.AT all INCR a:2"}), ElementsAre("1", "1"));
  EXPECT_THAT(far.packet({"KV.AT all INCR a:1", "KV.AT all INCR a:2"}), ElementsAre("2", "2"));
  const auto read_after_missed_write = [&](TestClient& writer, TestClient& reader,
                                           const std::string& key) {
    cluster.isolate(follower);
    EXPECT_EQ(writer.ask("INCR " + key), "3");
    cluster.run_for(100ms);
    cluster.heal();
    EXPECT_EQ(reader.ask("KV.AT all GET " + key), "\"3\"");
  };
  read_after_missed_write(near, far, "a:1");
  read_after_missed_write(far, near, "a:2");
  EXPECT_EQ(far.ask("KV.AT all GET a:1"), "\"3\"");
  EXPECT_EQ(number(row("a:"), "samples"), 3);
  EXPECT_EQ(number(row("a:"), "stale_samples"), 2);
}

TEST_F(Advisor, NamesSilentNodesAndResetsAllOthers) {
  cluster.ask(follower, "GET a:1");
  EXPECT_THAT(cluster.ask(leader, "KV.ADVISE"),
              HasSubstr(R"("requests" 1 "nodes" [1 2 3] "silent_nodes" [])"));
  EXPECT_THAT(cluster.ask(leader, "KV.ADVISE NONSENSE"), StartsWith("-ERR"));
  EXPECT_NE(row("a:"), "");
  EXPECT_EQ(cluster.ask(leader, "KV.ADVISE RESET"), "OK");
  EXPECT_EQ(row("a:"), "");
  cluster.isolate(follower);
  EXPECT_THAT(cluster.ask(leader, "KV.ADVISE"),
              HasSubstr(fmt::format(R"("silent_nodes" [{}])", follower)));
  EXPECT_THAT(cluster.ask(leader, "KV.ADVISE RESET"), StartsWith("-UNKNOWN"));
}

TEST_F(Advisor, ForgetsADroppedKeyspace) {
  ASSERT_EQ(cluster.ask(leader, "KV.KEYSPACE CREATE jobs ordered"), "OK");
  TestClient(cluster, follower, "jobs").ask("INCR a:1");
  EXPECT_EQ(number(row("a:"), "counters"), 1);
  ASSERT_EQ(cluster.ask(leader, "KV.KEYSPACE DROP jobs"), "OK");
  ASSERT_EQ(cluster.ask(leader, "KV.KEYSPACE CREATE jobs ordered"), "OK");
  EXPECT_THAT(cluster.ask(leader, "KV.ADVISE"), Not(HasSubstr("jobs")));
}

class AdvisorWithoutReplica : public ForwardingFixture {};

TEST_F(AdvisorWithoutReplica, JudgesForwardedRequestsAndCountsThemOnce) {
  auto one = plain(origin);
  auto other = plain(origin);
  one.packet({"HSET stock:{b} left 9", "SET cart:{b} x", "GET page:{b}", "GET token:{b}1"});
  other.ask("SET page:{b} x");
  cluster->run_for(3s);
  one.packet({"HGET stock:{b} left", "GET cart:{b}", "SET token:{b}2 x"});
  one.ask("HSET stock:{b} left 8");
  other.packet({"SET cart:{b} y", "GET token:{b}2"});
  one.packet(std::vector<std::string>(40, "GET page:{b}"));
  const auto report = cluster->ask(origin, "KV.ADVISE");
  EXPECT_THAT(row_in(report, "stock:"), objects("lose an update"));
  EXPECT_THAT(row_in(report, "cart:"), objects("lose an update"));
  EXPECT_THAT(row_in(report, "token:"), objects("as tokens"));
  EXPECT_THAT(row_in(report, "page:"),
              AllOf(HasSubstr("page: bounded:1s"),
                    HasSubstr(R"("reads" 41 "local_reads" 0 "writes" 1 "samples" 41)")));
}

TEST_F(AdvisorWithoutReplica, IgnoresForwardedRequestsAfterNoTouch) {
  plain(origin).packet({"CLIENT NO-TOUCH ON", "SET import:{b} x", "GET import:{b}"});
  plain(origin).ask("GET page:{b}");
  const auto report = cluster->ask(origin, "KV.ADVISE");
  EXPECT_EQ(row_in(report, "import:"), "");
  EXPECT_THAT(row_in(report, "page:"), HasSubstr(R"("samples" 1)"));
}

TEST_F(AdvisorWithoutReplica, FindsALeaderlessReadModifyWriteAtEveryNode) {
  ASSERT_EQ(cluster->ask(origin, "KV.KEYSPACE CREATE few leaderless n=3"), "OK");
  settle();
  TestClient(*cluster, origin, "few").ask("KV.AT all SET cart:1 x");
  for (const auto at : nodes) {
    TestClient user(*cluster, at, "few");
    user.ask("KV.AT quorum GET cart:1");
    user.ask("KV.AT all SET cart:1 y");
  }
  EXPECT_THAT(row_in(cluster->ask(origin, "KV.ADVISE"), "cart:"), objects("cycles (6 times)"));
}

}  // namespace
}  // namespace kvorum::node::advisor_test
