// Transactions, conditional writes and scripts in keyspaces with conflict=merge.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/sha1.h"
#include "node/tests/test_client.h"

namespace kvorum::node::local_conditions_test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// Commands are split at blanks, so the scripts have none.
const std::string kIncrement = "return(redis.call('INCR',KEYS[1]))";

class LocalConditions : public testing::Test {
 protected:
  void create(const std::string& options = "conditions=local") {
    cluster.wait_leader();
    ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE m leaderless conflict=merge " + options), "OK");
  }
  TestClient at(std::uint32_t node) { return {cluster, node, "m"}; }
  static std::string exec(TestClient client, std::vector<std::string> commands,
                          const std::string& last = "EXEC") {
    commands.insert(commands.begin(), "MULTI");
    commands.push_back(last);
    return client.packet(commands).back();
  }
  void converge() {
    ASSERT_TRUE(cluster.run_until([&] { return same_digests(cluster, 3, "m"); }, 60s));
  }

  TestCluster cluster{3};
};

TEST_F(LocalConditions, OneKeyTransactionsNeedNoOption) {
  create("");
  EXPECT_EQ(
      exec(at(1), {"INCR n", "EXPIRE n 9 NX", "HSET n f v", "PING", "TTL n", "GET n"}),
      R"([1 1 -WRONGTYPE Operation against a key holding the wrong kind of value PONG 9 "1"])");
  EXPECT_EQ(exec(at(1), {"GET n", "EXISTS n n"}), R"(["1" 2])");
  EXPECT_EQ(exec(at(1), {"PING"}), "[PONG]");
  EXPECT_THAT(exec(at(1), {"INCR n", "INCR other"}),
              AllOf(StartsWith("-REFUSED"), HasSubstr("conditions=local")));
  EXPECT_THAT(at(1).packet({"MULTI", "INCR n", "SETNX n 1", "EXEC", "GET n"}),
              ElementsAre("OK", "QUEUED", HasSubstr("conditions=local"), StartsWith("-EXECABORT"),
                          "\"1\""));
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE ALTER m conditions=local"), "OK");
  EXPECT_EQ(exec(at(2), {"INCR a", "SETNX b 1"}), "[1 1]");
}

TEST_F(LocalConditions, TransactionsSpanKeysAtEveryLevelAndNode) {
  for (const auto* replicas : {"n=3", "n=1"}) {
    create(std::string("conditions=local ") + replicas);
    for (const auto* level : {"eventual", "session", "all"}) {
      for (std::uint32_t node = 1; node <= 3; ++node) {
        EXPECT_EQ(exec(at(node),
                       {"MSET a 1 b 2", "INCR a", "SADD s x", "MGET b s a none",
                        "CLIENT SETNAME me", "EVAL " + kIncrement + " 1 b", "DEL a b s none"},
                       std::string("KV.AT ") + level + " EXEC"),
                  R"([OK 2 1 ["2" nil "2" nil] OK 3 3])");
      }
    }
    ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE DROP m"), "OK");
  }
}

TEST_F(LocalConditions, APartlyExecutedTransactionIsUnknown) {
  create();
  ASSERT_EQ(cluster.ask(1, "KV.POLICY SET m safe: all"), "OK");
  cluster.isolate(3);
  cluster.run_for(3s);
  EXPECT_THAT(exec(at(1), {"INCR n", "INCR safe:n"}), StartsWith("-UNKNOWN"));
  EXPECT_THAT(exec(at(1), {"INCR safe:n", "INCR safe:other"}), StartsWith("-TIMEOUT 0 of 2"));
}

TEST_F(LocalConditions, BothSidesOfAPartitionWinACondition) {
  create();
  cluster.isolate(3);
  for (const std::uint32_t node : {1U, 3U}) {
    EXPECT_THAT(at(node).ask("KV.RECEIPT SET lock me NX"),
                AllOf(StartsWith("[OK"), HasSubstr(R"("conditions" "local")")));
    EXPECT_EQ(at(node).ask("SET lock other NX"), "nil");
    EXPECT_THAT(at(node).ask("KV.RECEIPT INCR n"), Not(HasSubstr("conditions")));
  }
}

TEST_F(LocalConditions, AConditionReadsAsManyReplicasAsItsLevelNames) {
  create();
  cluster.cut(1, 3);
  cluster.run_for(1s);
  ASSERT_EQ(at(1).ask("KV.AT w=2 SET k old"), "OK");
  EXPECT_EQ(at(3).ask("KV.AT w=1,r=2 SET k new NX"), "nil");
}

TEST_F(LocalConditions, AnIsolatedNodeLoadsAndRunsScripts) {
  create();
  const auto run = "EVALSHA " + sha1_hex(kIncrement) + " 1 n";
  cluster.isolate(3);
  EXPECT_THAT(at(3).packet({"SCRIPT LOAD return(7)", "EVALSHA " + sha1_hex("return(7)") + " 1 n"}),
              ElementsAre(HasSubstr(sha1_hex("return(7)")), "7"))
      << "it still expects an answer from the leader";
  cluster.run_for(3s);
  EXPECT_THAT(at(3).ask(run), StartsWith("-NOSCRIPT"));
  EXPECT_THAT(at(3).packet({"SCRIPT LOAD " + kIncrement, run, run}),
              ElementsAre(HasSubstr(sha1_hex(kIncrement)), "1", "2"));
  cluster.heal();
  converge();
  cluster.run_for(3s);
  EXPECT_EQ(at(1).ask(run), "3") << "the catalog has it now";
  EXPECT_EQ(at(1).ask("SCRIPT FLUSH"), "OK");
  cluster.run_for(1s);
  EXPECT_EQ(at(3).ask("SCRIPT EXISTS " + sha1_hex(kIncrement)), "[0]");
}

TEST_F(LocalConditions, ANodeWithoutAReplicaSendsTheScriptsText) {
  create("conditions=local n=1");
  for (std::uint32_t node = 1; node <= 3; ++node) {
    const auto text = kIncrement + "--" + std::to_string(node);
    EXPECT_THAT(at(node).packet({"EVAL " + text + " 1 n", "EVALSHA " + sha1_hex(text) + " 1 n"}),
                ElementsAre(std::to_string(2 * node - 1), std::to_string(2 * node)));
  }
}

TEST_F(LocalConditions, ARefusedOrFailedScriptChangesNothing) {
  create();
  auto client = at(1);
  ASSERT_EQ(client.ask("SET k 1"), "OK");
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"redis.pcall('GET','other')", "second key"},
      {"redis.pcall('DEL',KEYS[1],'other')", "second key"},
      {"redis.pcall('LPUSH',KEYS[1],1)", "a list"},
      {"redis.pcall('XADD',KEYS[1],'*',1,1)", "streams"},
      {"redis.pcall('FLUSHDB')", "whole keyspace"},
      {"error('failed')", "failed"},
      {"while(true)do;end", "unexpected symbol"},
      {"while(true)do(function()end)()end", "100 ms"}};
  for (const auto& [text, cause] : cases) {
    const auto script = "redis.call('INCR',KEYS[1]);redis.call('GET',KEYS[1]);" + text;
    EXPECT_THAT(client.ask("EVAL " + script + " 1 k"), AllOf(StartsWith("-"), HasSubstr(cause)));
  }
  for (const auto* keys : {" 0", " 2 k other"}) {
    EXPECT_THAT(client.ask("EVAL " + kIncrement + keys), HasSubstr("exactly one key"));
  }
  EXPECT_THAT(client.ask("EVAL_RO " + kIncrement + " 1 k"), HasSubstr("read-only"));
  EXPECT_THAT(
      exec(at(1), {"INCR k", "EVAL redis.call('DEL',KEYS[1]);redis.call('INCR') 1 k", "INCR k"}),
      AllOf(StartsWith("[2 -"), testing::EndsWith(" 3]")));
  EXPECT_EQ(client.ask("DBSIZE"), "1");
}

TEST_F(LocalConditions, AKeyMayEqualAnotherArgument) {
  create();
  EXPECT_THAT(at(1).packet({"ZADD 1 1 a", "EVAL return(redis.call('ZMPOP','1',KEYS[1],'MIN')) 1 1",
                            "EXISTS 1"}),
              ElementsAre("1", R"(["1" [["a" "1"]]])", "0"));
}

TEST_F(LocalConditions, ATransactionThatRunsTooLongIsUndone) {
  create();
  std::string fill = "ZADD z";
  for (int i = 0; i < 5000; ++i) {
    fill += " 1 m" + std::to_string(i);
  }
  ASSERT_EQ(at(1).ask(fill), "5000");
  std::vector<std::string> commands(2000, "ZINTERCARD 1 z");
  commands.front() = "ZREM z m1";
  EXPECT_THAT(exec(at(1), commands), AllOf(StartsWith("-TIMEOUT"), HasSubstr("undone")));
  EXPECT_EQ(at(1).ask("ZCARD z"), "5000");
}

TEST_F(LocalConditions, OtherNodesHaveALoadedScriptAtOnce) {
  create();
  auto other = at(3);
  for (const auto* text : {"return(1)", "return(2)", "return(3)"}) {
    ASSERT_THAT(at(2).ask(std::string("SCRIPT LOAD ") + text), HasSubstr(sha1_hex(text)));
    EXPECT_EQ(other.ask("SCRIPT EXISTS " + sha1_hex(text)), "[1]");
  }
}

TEST_F(LocalConditions, AUserMayChooseOnlyANumberThatItMayUse) {
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(1, "ACL SETUSER app on nopass ~* +@all db=0,mine,51"), "OK");
  EXPECT_THAT(TestClient(cluster, 1, "main")
                  .packet({"AUTH app any", "KV.KEYSPACE CREATE mine id=50",
                           "KV.KEYSPACE CREATE mine id=51"}),
              ElementsAre("OK", StartsWith("-NOPERM"), "OK"));
}

TEST_F(LocalConditions, AScriptHasItsCallersPermissions) {
  create();
  ASSERT_EQ(cluster.ask(1, "ACL SETUSER app on nopass ~* +@all -incr"), "OK");
  EXPECT_THAT(at(1).packet({"AUTH app any", "EVAL " + kIncrement + " 1 k", "EXISTS k"}),
              ElementsAre("OK", HasSubstr("ACL failure in script"), "0"));
}

TEST_F(LocalConditions, OrderedFeaturesStayRefused) {
  create();
  for (const auto* line : {"WATCH k", "KV.ONCE 7 1 INCR k", "LPUSH k v", "BZPOPMIN k 1",
                           "KV.IF 5 SET k v", "MSETNX a 1 b 2", "APPEND k v"}) {
    EXPECT_THAT(at(1).ask(line), AllOf(StartsWith("-REFUSED"), HasSubstr("ordered"))) << line;
  }
}

TEST_F(LocalConditions, AKeyspaceTakesAnyUnusedNumber) {
  create("conditions=local id=40");
  EXPECT_THAT(TestClient(cluster, 2).packet({"SELECT 40", "SETNX k v"}), ElementsAre("OK", "1"));
  EXPECT_THAT(cluster.ask(1, "KV.KEYSPACE LIST VERBOSE"),
              AllOf(HasSubstr(R"("name" "m" "id" 40 "core" "leaderless")"),
                    HasSubstr(R"("conditions" "local")")));
  EXPECT_THAT(cluster.ask(1, "KV.KEYSPACE CREATE other id=40"),
              HasSubstr("is used by keyspace 'm'"));
  EXPECT_THAT(cluster.ask(1, "KV.KEYSPACE CREATE db7 id=8"), HasSubstr("does not match"));
  EXPECT_THAT(cluster.ask(1, "KV.KEYSPACE CREATE other id=0"), HasSubstr("between 1 and 65535"));
  EXPECT_THAT(cluster.ask(1, "KV.KEYSPACE CREATE other leaderless conditions=local"),
              HasSubstr("needs conflict=merge"));
}

}  // namespace
}  // namespace kvorum::node::local_conditions_test
