// Consistency levels from key prefixes, users and keyspaces.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/tests/test_client.h"

namespace kvorum::node {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// "<met> <source>" of the command's receipt, or its error.
std::string level_and_source(TestClient& client, const std::string& command) {
  auto reply = client.ask("KV.RECEIPT " + command);
  const auto field = [&reply](const std::string& name) {
    const auto value = reply.find('"', reply.find('"' + name + '"') + name.size() + 2) + 1;
    return reply.substr(value, reply.find('"', value) - value);
  };
  return reply.starts_with('-') ? reply : field("met") + ' ' + field("source");
}

class Policies : public testing::Test {
 protected:
  void SetUp() override {
    cluster.wait_leader();
    ASSERT_TRUE(cluster.run_until([&] { return cluster.ask(1, "KV.POLICY DEL main x") == "0"; }));
  }
  void change(const std::string& command) { ASSERT_EQ(cluster.ask(1, command), "OK") << command; }

  TestCluster cluster{3};
};

TEST_F(Policies, ApplyInOrderOfPrecedenceToOpenConnections) {
  TestClient client(cluster, 2, "main");
  const auto get = [&](const std::string& key) { return level_and_source(client, "GET " + key); };
  EXPECT_EQ(get("a:b:c"), "linearizable cluster");
  change("KV.KEYSPACE ALTER main level=sequential");
  EXPECT_EQ(get("a:b:c"), "sequential keyspace");
  change("ACL SETUSER default level=bounded:1s");
  EXPECT_EQ(get("a:b:c"), "bounded:1000ms user");
  change("KV.POLICY SET main a: prefix");
  change("KV.POLICY SET main a:b: linearizable");
  EXPECT_EQ(get("a:b:c"), "linearizable prefix");
  EXPECT_EQ(get("a:c"), "prefix prefix");
  EXPECT_EQ(get("b"), "bounded:1000ms user");
  client.ask("GET a:c");  // the short path
  EXPECT_THAT(client.ask("KV.RECEIPT"), AllOf(HasSubstr("local"), Not(HasSubstr("bounded"))));
  EXPECT_EQ(level_and_source(client, "SET a:c 1"), "linearizable prefix");
  ASSERT_EQ(client.ask("KV.LEVEL sequential"), "OK");
  EXPECT_EQ(get("a:b:c"), "sequential connection");
  EXPECT_EQ(level_and_source(client, "KV.AT prefix GET a:b:c"), "prefix request");

  ASSERT_EQ(client.ask("KV.LEVEL default"), "OK");
  EXPECT_EQ(cluster.ask(3, "KV.POLICY DEL main a:b:"), "1");
  EXPECT_EQ(get("a:b:c"), "prefix prefix");
  EXPECT_EQ(cluster.ask(3, "KV.POLICY DEL main a:"), "1");
  change("ACL SETUSER default level=default");
  change("KV.KEYSPACE ALTER main level=default");
  EXPECT_EQ(get("a:b:c"), "linearizable cluster");
}

TEST_F(Policies, AFinalStarIsDropped) {
  change("KV.KEYSPACE ALTER main level=prefix");
  TestClient client(cluster, 2, "main");
  for (int run = 0; run < 2; ++run) {
    change("KV.POLICY SET main lock:* linearizable");
    EXPECT_EQ(level_and_source(client, "GET lock:1"), "linearizable prefix");
    EXPECT_THAT(cluster.ask(1, "KV.POLICY LIST"), AllOf(HasSubstr("lock:"), Not(HasSubstr("*"))));
  }
  EXPECT_THAT(cluster.ask(2, "KV.STATUS"), Not(HasSubstr("literal *")));
  EXPECT_EQ(cluster.ask(1, "KV.POLICY DEL main lock:*"), "1");
  EXPECT_EQ(cluster.ask(1, "KV.POLICY LIST"), "[]");
  EXPECT_EQ(cluster.ask(1, "KV.POLICY DEL main lock:*"), "0");

  change("KV.POLICY SET fast safe:* all");
  TestClient leaderless(cluster, 1);
  EXPECT_EQ(level_and_source(leaderless, "SET safe:a 1"), "w=3,r=3 prefix");
}

TEST_F(Policies, AFinalStarIsDroppedFromAWeakerPolicyToo) {
  TestClient client(cluster, 2, "main");
  change("KV.POLICY SET main cache:* prefix");
  EXPECT_EQ(level_and_source(client, "GET cache:1"), "prefix prefix");
  EXPECT_THAT(cluster.ask(1, "KV.POLICY SET main * prefix"), HasSubstr("the prefix is empty"));
  EXPECT_EQ(level_and_source(client, "GET other"), "linearizable cluster");
}

TEST_F(Policies, AStoredStarStaysLiteralUntilThePolicyIsSetAgain) {
  TestClient client(cluster, 2, "main");
  change("KV.POLICY SET main cache:** prefix");
  EXPECT_EQ(level_and_source(client, "GET cache:1"), "linearizable cluster");
  EXPECT_EQ(level_and_source(client, "GET cache:*1"), "prefix prefix");
  EXPECT_THAT(cluster.ask(2, "KV.STATUS"), AllOf(HasSubstr("literal *"), Not(HasSubstr("cache:"))));
  change("KV.POLICY SET main cache:* sequential");
  EXPECT_EQ(level_and_source(client, "GET cache:*1"), "sequential prefix");
  EXPECT_THAT(cluster.ask(2, "KV.STATUS"), Not(HasSubstr("literal *")));
}

TEST_F(Policies, DelPrefersALiteralStar) {
  change("KV.POLICY SET main cache: sequential");
  change("KV.POLICY SET main cache:** prefix");
  EXPECT_EQ(cluster.ask(1, "KV.POLICY DEL main cache:*"), "1");
  EXPECT_THAT(cluster.ask(1, "KV.POLICY LIST"), AllOf(HasSubstr("cache:"), Not(HasSubstr("*"))));
}

TEST_F(Policies, SeveralOrderedKeysGetTheStrongestLevel) {
  change("KV.KEYSPACE ALTER main level=prefix");
  change("KV.POLICY SET main b1 bounded:1s");
  change("KV.POLICY SET main b2 bounded:2s");
  TestClient client(cluster, 2, "main");
  EXPECT_EQ(level_and_source(client, "MGET x y"), "prefix keyspace");
  EXPECT_EQ(level_and_source(client, "MGET b2 x b1"), "bounded:1000ms prefix");
  EXPECT_EQ(level_and_source(client, "DBSIZE"), "bounded:1000ms prefix");
  EXPECT_EQ(level_and_source(client, "SORT_RO x GET b*"), "bounded:1000ms prefix");
  change("KV.POLICY SET main s sequential");
  EXPECT_EQ(level_and_source(client, "EXISTS s b1 x"), "linearizable prefix");
}

TEST_F(Policies, NeverWeakenWatchesTransactionsScriptsOrBlockingReads) {
  change("KV.POLICY SET main k prefix");
  TestClient client(cluster, 2, "main");
  EXPECT_EQ(level_and_source(client, "EVAL_RO return(1) 1 k"), "linearizable cluster");
  EXPECT_THAT(level_and_source(client, "XREAD BLOCK 1 STREAMS k 0"), StartsWith("linearizable"));
  client.packet({"MULTI", "GET k"});
  EXPECT_EQ(level_and_source(client, "EXEC"), "linearizable cluster");
  EXPECT_THAT(client.packet({"WATCH other", "GET k", "KV.RECEIPT"}).back(),
              Not(HasSubstr("prefix")));
  client.ask("UNWATCH");
  EXPECT_EQ(level_and_source(client, "GET k"), "prefix prefix");
}

TEST_F(Policies, LeaderlessKeysKeepTheirOwnLevels) {
  change("KV.POLICY SET fast safe: all");
  TestClient client(cluster, 1);
  EXPECT_EQ(level_and_source(client, "SET safe:a 1"), "w=3,r=3 prefix");
  EXPECT_EQ(level_and_source(client, "MGET safe:a b"), "one keyspace");
  cluster.crash(3);
  cluster.run_for(1s);
  EXPECT_THAT(client.ask("MSET safe:a 2 b 2"), StartsWith("-UNKNOWN"));
  EXPECT_EQ(client.ask("GET b"), "\"2\"");
  EXPECT_EQ(client.ask("KV.AT one GET safe:a"), "\"1\"");
  EXPECT_THAT(client.ask("MGET b safe:a"), StartsWith("-NOQUORUM"));
}

TEST_F(Policies, AMissingCountComesFromTheNextSource) {
  change("KV.KEYSPACE ALTER fast level=quorum");
  TestClient client(cluster, 1);
  const auto level = [&](const std::string& command) { return level_and_source(client, command); };
  EXPECT_EQ(level("KV.AT r=3 SET k 1"), "w=2,r=3 request");
  EXPECT_EQ(level("KV.AT w=3 GET k"), "w=3,r=2 request");
  EXPECT_EQ(level("KV.AT w=1,r=3 SET k 1"), "w=1,r=3 request");
  change("ACL SETUSER default level=r=3");
  EXPECT_EQ(level("SET k 1"), "w=2,r=3 user");
  change("KV.POLICY SET fast a: w=3");
  change("KV.POLICY SET fast b: r=1");
  EXPECT_EQ(level("GET a:1"), "w=3,r=3 prefix");
  EXPECT_EQ(level("SET b:1 1"), "w=2,r=1 prefix");
  EXPECT_EQ(level("KV.AT r=2 SET a:1 1"), "w=3,r=2 request");
  EXPECT_EQ(level("KV.AT r=2 MSET a:1 1 k 1"), "w=2,r=2 request");
  ASSERT_EQ(client.ask("KV.LEVEL r=2"), "OK");
  EXPECT_EQ(level("SET a:1 1"), "w=3,r=2 connection");
  EXPECT_EQ(level("KV.AT w=1 GET a:1"), "w=1,r=2 request");

  cluster.crash(3);
  cluster.run_for(1s);
  EXPECT_THAT(client.ask("MSET a:1 2 k 2"), StartsWith("-UNKNOWN")) << "a: keeps its W of 3";
  EXPECT_EQ(client.ask("MGET a:1 k"), R"(["1" "2"])");
}

TEST_F(Policies, AMissingCountSkipsALevelForOrderedKeyspacesAndKeepsASession) {
  change("KV.KEYSPACE ALTER fast level=session");
  change("ACL SETUSER default level=linearizable");
  TestClient client(cluster, 1);
  EXPECT_EQ(level_and_source(client, "KV.AT w=2 SET k 1"), "w=2,r=1 request");
  EXPECT_EQ(level_and_source(client, "KV.AT w=2 GET k"), "session request");
  EXPECT_EQ(level_and_source(client, "KV.AT r=2 SET k 1"), "session request");
}

TEST_F(Policies, APrefixThatInheritsAHigherCountWaitsForAllNodes) {
  change("KV.KEYSPACE ALTER fast level=quorum");
  change("KV.POLICY SET fast a: w=1,r=2");
  cluster.crash(3);
  cluster.run_for(2s);
  TestClient client(cluster, 1);
  const auto before = client.count();
  client.send("KV.POLICY SET fast a: r=2");
  cluster.run_for(12s);
  ASSERT_GT(client.count(), before);
  EXPECT_THAT(client.last(), StartsWith("-UNKNOWN"));
}

struct PrefixTransitions : Policies {
  void SetUp() override {
    Policies::SetUp();
    cluster.run_for(1s);  // for the cluster version
    change("KV.POLICY SET fast a: w=1,r=2");
    change("KV.POLICY SET fast a:own: w=1,r=1");
  }
  // Leaves a transition open, with two replicas that can serve requests.
  void begin(const std::string& command) {
    cluster.crash(3);
    cluster.run_for(2s);
    TestClient admin(cluster, 1);
    admin.send(command);
    cluster.run_for(1s);
  }
};

TEST_F(PrefixTransitions, UseTheLargerCountsUntilTheyEnd) {
  change("KV.POLICY SET fast a: w=1,r=3");
  begin("KV.POLICY SET fast a: w=2,r=2");
  TestClient client(cluster, 1);
  EXPECT_EQ(level_and_source(client, "SET a:1 v"), "w=2,r=3 prefix");
  EXPECT_EQ(level_and_source(client, "KV.AT w=2,r=2 GET a:1"), "w=2,r=2 request");
  EXPECT_EQ(level_and_source(client, "SET a:own:1 v"), "one prefix");
  cluster.start(3);
  EXPECT_TRUE(cluster.run_until(
      [&] { return !cluster.ask(1, "KV.KEYSPACE DESCRIBE fast").contains("transition"); }, 30s));
  EXPECT_EQ(level_and_source(client, "SET a:1 v"), "w=2,r=2 prefix");
}

TEST_F(PrefixTransitions, CoverADeletedPolicyAndLeaveAWeakLevelAvailable) {
  change("KV.KEYSPACE ALTER fast level=quorum");
  change("KV.POLICY SET fast a: w=1,r=3");
  begin("KV.POLICY DEL fast a:");
  TestClient client(cluster, 1);
  EXPECT_EQ(level_and_source(client, "SET a:1 v"), "w=2,r=3 keyspace");
  EXPECT_EQ(level_and_source(client, "SET b v"), "w=2,r=2 keyspace");
  TestClient admin(cluster, 1);
  admin.send("KV.POLICY SET fast a: eventual");
  cluster.run_for(1s);
  EXPECT_EQ(client.ask("GET a:1"), R"("v")");
}

TEST_F(Policies, AQueuedLeaderlessWriteGetsAStrongerPolicyThatCameMeanwhile) {
  TestClient client(cluster, 1);
  client.ask("SET other v");
  const auto before = client.count();
  client.send("WAIT 5 0");
  client.send("KV.RECEIPT SET k v");
  change("KV.KEYSPACE ALTER fast level=quorum");
  ASSERT_EQ(client.count(), before) << client.last();
  ASSERT_EQ(cluster.ask(1, "CLIENT UNBLOCK " + std::to_string(client.conn().value())), "1");
  ASSERT_TRUE(cluster.run_until([&] { return client.count() == before + 2; }));
  EXPECT_THAT(client.last(), HasSubstr("w=2"));
}

TEST_F(Policies, AQueuedWriteInheritsACountThatCameMeanwhile) {
  TestClient client(cluster, 1);
  client.ask("SET other v");
  const auto before = client.count();
  client.send("WAIT 5 0");
  client.send("KV.RECEIPT KV.AT r=3 SET k v");
  change("KV.KEYSPACE ALTER fast level=quorum");
  ASSERT_EQ(client.count(), before) << client.last();
  ASSERT_EQ(cluster.ask(1, "CLIENT UNBLOCK " + std::to_string(client.conn().value())), "1");
  ASSERT_TRUE(cluster.run_until([&] { return client.count() == before + 2; }));
  EXPECT_THAT(client.last(), HasSubstr("w=2,r=3"));
}

TEST_F(Policies, AUsersLevelIsRefusedWhereItCannotBeProvided) {
  change("ACL SETUSER default level=linearizable");
  TestClient client(cluster, 2);
  EXPECT_THAT(client.ask("GET k"), AllOf(StartsWith("-LEVEL"), HasSubstr("user's level")));
  EXPECT_THAT(client.ask("SET k v"), StartsWith("-LEVEL"));
  change("KV.POLICY SET fast k quorum");
  EXPECT_EQ(client.ask("SET k v"), "OK");
  change("ACL SETUSER default level=all");
  EXPECT_THAT(cluster.ask(2, "GET k"), StartsWith("-LEVEL"));
  EXPECT_THAT(cluster.ask(2, "SET k v"), StartsWith("-LEVEL"));
  EXPECT_THAT(cluster.ask(2, "ACL LIST"), HasSubstr(" level=all "));
}

TEST_F(Policies, BadInputChangesNothing) {
  change("KV.KEYSPACE CREATE talk level=causal");
  const auto state = [&] {
    return cluster.ask(1, "KV.POLICY LIST") + cluster.ask(1, "KV.KEYSPACE LIST") +
           cluster.ask(1, "KV.KEYSPACE DESCRIBE main") +
           cluster.ask(1, "KV.KEYSPACE DESCRIBE fast") + cluster.ask(1, "ACL LIST");
  };
  const auto before = state();
  const std::pair<std::string, const char*> cases[] = {
      {"KV.POLICY SET main a all", "-LEVEL"},
      {"KV.POLICY SET main a strong-ish", "-LEVEL"},
      {"KV.POLICY SET fast a bounded:1s", "-LEVEL"},
      {"KV.POLICY SET fast a w=4", "-LEVEL"},
      {"KV.POLICY SET fast a causal", "-LEVEL"},
      {"KV.POLICY SET nowhere a prefix", "-NOKEYSPACE"},
      {"KV.POLICY LIST nowhere", "-NOKEYSPACE"},
      {"KV.POLICY SET main a", "-ERR"},
      {"KV.POLICY SET main " + std::string(257, 'a') + " prefix", "-ERR"},
      {"KV.KEYSPACE ALTER main level=all", "-LEVEL"},
      {"KV.KEYSPACE ALTER main level=prefix w=2", "-ERR"},
      {"KV.KEYSPACE ALTER fast r=2 w=4", "-ERR"},
      {"KV.KEYSPACE ALTER fast n=2", "-ERR"},
      {"KV.KEYSPACE ALTER fast w=2 level=lease", "-LEVEL"},
      {"KV.KEYSPACE ALTER fast level=causal", "-LEVEL"},
      {"KV.KEYSPACE ALTER talk level=eventual", "-LEVEL"},
      {"KV.KEYSPACE ALTER fast", "-ERR"},
      {"KV.KEYSPACE CREATE more ordered level=all", "-LEVEL"},
      {"ACL SETUSER default off level=fast", "-ERR"}};
  for (const auto& [command, error] : cases) {
    EXPECT_THAT(cluster.ask(1, command), StartsWith(error)) << command;
  }
  EXPECT_EQ(state(), before);
}

TEST_F(Policies, TheNumberOfPrefixesIsLimitedAndADropFreesThem) {
  change("KV.KEYSPACE CREATE other");
  for (std::size_t i = 0; i < PrefixPolicies::kMaxPerCluster; ++i) {
    change("KV.POLICY SET other p" + std::to_string(i) + ": prefix");
  }
  EXPECT_THAT(cluster.ask(1, "KV.POLICY SET main a prefix"), HasSubstr("limit of 256"));
  change("KV.POLICY SET other p0: sequential");
  change("KV.KEYSPACE DROP other");
  change("KV.POLICY SET main a prefix");
}

TEST_F(Policies, ApplyToTheCommandsThatArePipelinedBehindTheirChange) {
  change("KV.KEYSPACE ALTER main level=eventual");
  TestClient client(cluster, 2, "main");
  EXPECT_THAT(client.packet({"KV.KEYSPACE ALTER main level=sequential", "KV.RECEIPT GET a",
                             "KV.POLICY SET main a linearizable", "KV.RECEIPT GET a"}),
              testing::ElementsAre("OK", HasSubstr("sequential"), "OK", HasSubstr("linearizable")));
}

TEST_F(Policies, PrefixesReachOnlyUsersWhoMayReadThem) {
  change("KV.POLICY SET main mine: prefix");
  change("KV.POLICY SET main secret: prefix");
  change("ACL SETUSER app on nopass ~mine:* %W~secret:* +@all -@admin");
  TestClient client(cluster, 2, "main");
  ASSERT_EQ(client.ask("AUTH app x"), "OK");
  EXPECT_THAT(client.ask("KV.POLICY LIST"), AllOf(HasSubstr("mine:"), Not(HasSubstr("secret"))));
  for (const auto* command : {"KV.POLICY SET main mine: sequential",
                              "KV.POLICY DEL main mine:", "KV.KEYSPACE ALTER main level=prefix"}) {
    EXPECT_THAT(client.ask(command), StartsWith("-NOPERM")) << command;
  }
}

TEST_F(Policies, OnlyAStrengtheningWaitsForANodeThatIsDown) {
  change("ACL SETUSER reports level=prefix");
  change("KV.POLICY SET main a sequential");
  cluster.crash(3);
  cluster.run_for(2s);
  change("KV.POLICY SET main a prefix");
  change("KV.KEYSPACE ALTER main level=bounded:1s");
  // Weaker than the keyspace's level, but stronger than the user's.
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_THAT(cluster.ask(1, "KV.POLICY SET main b bounded:5s"),
                AllOf(StartsWith("-UNKNOWN"), HasSubstr("unreachable: 3")));
  }
  EXPECT_THAT(cluster.ask(2, "KV.KEYSPACE DESCRIBE main"), HasSubstr("transition"));
  cluster.start(3);
  cluster.run_for(2s);
  EXPECT_THAT(cluster.ask(2, "KV.KEYSPACE DESCRIBE main"), Not(HasSubstr("transition")));
  TestClient returned(cluster, 3, "main");
  EXPECT_EQ(level_and_source(returned, "GET b"), "bounded:5000ms prefix");
}

}  // namespace
}  // namespace kvorum::node
