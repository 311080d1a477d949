// Sessions of leaderless keyspaces over whole nodes: they see what they have seen, at any node.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/tests/test_client.h"

namespace kvorum::node::leaderless_session_test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;
using Client = TestClient;

// All nodes know what `session` means, and time has passed what they had before.
void settle_sessions(TestCluster& cluster, std::uint32_t nodes) {
  cluster.wait_leader();
  for (std::uint32_t at = 1; at <= nodes; ++at) {
    Client client(cluster, at);
    ASSERT_TRUE(cluster.run_until([&] { return client.ask("KV.LEVEL session") == "OK"; }));
  }
  cluster.run_for(25s);
}

// As KV.SESSION hands it out.
std::string token_of(Client& client) {
  const auto token = client.ask("KV.SESSION");
  return token.substr(1, token.size() - 2);
}

TEST(LeaderlessSession, TakesWhatItHasSeenToAnyNode) {
  TestCluster cluster(5);
  settle_sessions(cluster, 5);
  std::string token;
  for (std::uint32_t i = 0; i < 50; ++i) {
    const auto key = "k" + std::to_string(i % 3), value = std::to_string(i);
    Client writer(cluster, 1 + i % 5), reader(cluster, 1 + (i * 3 + 1) % 5);
    if (!token.empty()) {
      ASSERT_EQ(writer.ask("KV.SESSION " + token), "OK");
    }
    ASSERT_EQ(writer.ask(fmt::format("KV.AT session SET {} {}", key, value)), "OK");
    token = token_of(writer);
    ASSERT_EQ(reader.ask("KV.SESSION " + token), "OK");
    ASSERT_EQ(reader.ask("KV.AT session GET " + key), '"' + value + '"') << i;
    token = token_of(reader);
  }
}

TEST(LeaderlessSession, AReceiptTellsWhomItWaitedFor) {
  TestCluster cluster(3);
  settle_sessions(cluster, 3);
  Client one(cluster, 1), two(cluster, 2);
  EXPECT_THAT(one.ask("KV.RECEIPT KV.AT session SET k v"),
              AllOf(HasSubstr("\"met\" \"session\""), HasSubstr("\"waited-for\" \"none\""),
                    HasSubstr("\"session\" \"kv2-")));
  cluster.cut(1, 2);
  one.ask("SET k later");
  ASSERT_EQ(two.ask("KV.SESSION " + token_of(one)), "OK");
  EXPECT_THAT(two.ask("KV.RECEIPT KV.AT session GET k"),
              AllOf(StartsWith("[\"later\""), HasSubstr("\"waited-for\" \"3\"")));
}

TEST(LeaderlessSession, GoesOnWhereItIsCutOffAndIsRefusedWhereItsWritesCannotBe) {
  TestCluster cluster(3);
  settle_sessions(cluster, 3);
  Client one(cluster, 1), two(cluster, 2);
  cluster.isolate(1);
  ASSERT_EQ(one.ask("KV.LEVEL session"), "OK");
  EXPECT_THAT(one.packet({"SET k 1", "GET k", "SET k 2", "GET k"}),
              ElementsAre("OK", "\"1\"", "OK", "\"2\""));
  ASSERT_EQ(two.ask("KV.SESSION " + token_of(one)), "OK");
  EXPECT_THAT(two.ask("KV.AT session GET k"),
              AllOf(StartsWith("-STALE"), HasSubstr("node 1"), HasSubstr("KV.SESSION NEW")));
  EXPECT_EQ(two.ask("GET k"), "nil") << "at its own level";
  EXPECT_EQ(two.ask("KV.SESSION NEW"), "OK");
  EXPECT_EQ(two.ask("KV.AT session GET k"), "nil");
  cluster.heal();
  EXPECT_TRUE(cluster.run_until([&] { return two.ask("GET k") == "\"2\""; }));
}

// The writer has crashed and is closed, so the reader's token does not name it.
TEST(LeaderlessSession, EndsIfAllReplicasOfAPartitionLoseTheirDisks) {
  TestCluster cluster(3, 1, [](Options& options) { options.hint_life = 1s; });
  settle_sessions(cluster, 3);
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE once leaderless n=1 partitions=1 level=causal"),
            "OK");
  ASSERT_EQ(Client(cluster, 1, "once").ask("SET k v"), "OK");
  cluster.run_for(2s);
  cluster.crash(1);
  cluster.start(1);
  cluster.run_for(60s);
  Client reader(cluster, 2, "once");
  ASSERT_EQ(reader.ask("GET k"), "\"v\"");
  cluster.wipe(1);
  cluster.isolate(1);
  cluster.start(1, false);
  cluster.run_for(1s);
  cluster.crash(1);  // before it knows the keyspaces
  cluster.heal();
  cluster.start(1, false);
  cluster.run_for(20s);
  EXPECT_THAT(reader.ask("GET k"), StartsWith("-LOST all replicas"));
  Client other(cluster, 3, "once");
  ASSERT_EQ(other.ask("KV.SESSION " + token_of(reader)), "OK");
  EXPECT_THAT(other.ask("GET k"), StartsWith("-LOST all replicas"));
  EXPECT_THAT(other.packet({"KV.SESSION NEW", "GET k", "SET k w", "GET k"}),
              ElementsAre("OK", "nil", "OK", "\"w\""));
}

TEST(LeaderlessSession, APacketIsAnsweredInOrder) {
  TestCluster cluster(4);
  settle_sessions(cluster, 4);
  for (std::uint32_t at = 1; at <= 4; ++at) {
    for (const auto* key : {"a", "b", "c", "d", "e"}) {  // of some, this node holds no replica
      Client client(cluster, at);
      ASSERT_EQ(client.ask("KV.LEVEL session"), "OK");
      const auto get = std::string("GET ") + key, set = std::string("SET ") + key;
      EXPECT_THAT(
          client.packet({set + " 1", get, set + " 2", get, "PING", set + " 3", set + " 4", get}),
          ElementsAre("OK", "\"1\"", "OK", "\"2\"", "PONG", "OK", "OK", "\"4\""))
          << at << ' ' << key;
    }
  }
}

TEST(LeaderlessSession, ATokenThatDoesNotFitChangesNothing) {
  TestCluster cluster(3);
  settle_sessions(cluster, 3);
  Client client(cluster, 1);
  client.ask("SET k v");
  const auto token = token_of(client);
  EXPECT_LT(token.size(), 160U);
  auto changed = token;
  changed.back() = changed.back() == '1' ? '2' : '1';
  EXPECT_THAT(client.ask("KV.SESSION " + changed), HasSubstr("is modified or incomplete"));
  auto foreign = token;
  foreign[5] = foreign[5] == '1' ? '2' : '1';
  const auto cluster_part = token.substr(0, 21);
  for (const auto& bad : {foreign, token + "0", token.substr(0, 30), std::string("kv2-"),
                          cluster_part, cluster_part + "ffffffffffffffff-"}) {
    EXPECT_THAT(client.ask("KV.SESSION " + bad), StartsWith("-TOKEN")) << bad;
    EXPECT_THAT(client.ask("KV.SESSION NEW " + bad), StartsWith("-TOKEN")) << bad;
  }
  EXPECT_EQ(token_of(client), token);
}

TEST(LeaderlessSession, IsRefusedWhereTheRuleOfConflictsWouldBreakIt) {
  TestCluster cluster(3);
  settle_sessions(cluster, 3);
  Client maker(cluster, 1);
  ASSERT_EQ(maker.ask("KV.KEYSPACE CREATE older leaderless conflict=lexical"), "OK");
  Client client(cluster, 1, "older");
  EXPECT_THAT(client.ask("KV.AT session GET k"),
              AllOf(StartsWith("-LEVEL"), HasSubstr("conflict=lexical")));
}

TEST(LeaderlessSession, WhatItHasReplacedIsNoSiblingOfItsWrite) {
  for (const auto* level : {"level=causal", "leaderless"}) {
    TestCluster cluster(3);
    settle_sessions(cluster, 3);
    Client maker(cluster, 1);
    ASSERT_EQ(maker.ask(std::string("KV.KEYSPACE CREATE cart conflict=siblings ") + level), "OK");
    cluster.run_for(25s);
    std::string token;
    for (std::uint32_t i = 0; i < 30; ++i) {  // at once at the next node, where it may be unknown
      Client client(cluster, 1 + i % 3, "cart");
      ASSERT_EQ(client.ask("KV.LEVEL session"), "OK");
      ASSERT_TRUE(token.empty() || client.ask("KV.SESSION " + token) == "OK");
      ASSERT_EQ(client.ask(fmt::format("SET k {}", i)), "OK");
      ASSERT_EQ(client.ask("GET k"), fmt::format("\"{}\"", i)) << level;
      token = token_of(client);
    }
    // Who has not seen it leaves it.
    Client one(cluster, 1, "cart"), two(cluster, 2, "cart");
    cluster.run_for(1s);
    cluster.cut(1, 2);
    cluster.cut(2, 3);
    one.ask("SET k one");
    two.ask("SET k two");
    cluster.heal();
    EXPECT_TRUE(cluster.run_until([&] {
      const auto both = one.ask("GET k");
      return both == "[\"one\" \"two\"]" || both == "[\"two\" \"one\"]";
    }));
  }
}

// A causal keyspace, once all nodes know what that is.
void make_talk(TestCluster& cluster, std::uint32_t nodes) {
  settle_sessions(cluster, nodes);
  Client maker(cluster, 1);
  ASSERT_TRUE(cluster.run_until(
      [&] { return maker.ask("KV.KEYSPACE CREATE talk level=causal partitions=5") == "OK"; }));
  cluster.run_for(25s);
}

TEST(CausalKeyspace, NobodySeesAnAnswerWithoutItsQuestion) {
  TestCluster cluster(5);
  make_talk(cluster, 5);
  for (std::uint32_t i = 0; i < 60; ++i) {
    const auto question = fmt::format("q{}", i % 7), answer = fmt::format("a{}", i % 5);
    const auto number = std::to_string(i);
    Client asks(cluster, 1 + i % 5, "talk"), answers(cluster, 1 + (i * 3 + 1) % 5, "talk");
    Client reads(cluster, 1 + (i * 2 + 3) % 5, "talk");
    ASSERT_EQ(asks.ask(fmt::format("SET {} {}", question, number)), "OK");
    if (answers.ask("GET " + question) != '"' + number + '"') {
      continue;  // it has not arrived
    }
    ASSERT_EQ(answers.ask(fmt::format("SET {} {}", answer, number)), "OK");
    if (reads.ask("GET " + answer) == '"' + number + '"') {
      ASSERT_EQ(reads.ask("GET " + question), '"' + number + '"') << i;
    }
  }
}

TEST(CausalKeyspace, TellsWhatItIsAndWhatItGave) {
  TestCluster cluster(3);
  make_talk(cluster, 3);
  Client client(cluster, 2, "talk");
  EXPECT_THAT(client.ask("KV.KEYSPACE DESCRIBE talk"), HasSubstr("\"level\" \"causal\""));
  EXPECT_EQ(client.ask("KV.LEVEL"), "[\"read\" \"causal\" \"write\" \"causal\"]");
  EXPECT_THAT(client.ask("KV.RECEIPT SET k v"),
              AllOf(HasSubstr("\"met\" \"causal\""), HasSubstr("\"session\" \"kv2-")));
  EXPECT_THAT(client.ask("KV.RECEIPT MGET k other"), HasSubstr("\"waited-for\" \"none\""));
  EXPECT_THAT(client.ask("KV.RECEIPT KV.AT quorum SET k w"),
              AllOf(HasSubstr("\"met\" \"w=2,r=2\""), HasSubstr("\"session\" \"kv2-")));
  EXPECT_EQ(client.ask("KV.AT one GET k"), "\"w\"");
  EXPECT_THAT(client.ask("KV.AT sequential GET k"),
              AllOf(StartsWith("-LEVEL"), HasSubstr("session, causal, quorum")));
}

TEST(CausalKeyspace, AWriteThatMayBuryWhatItsSessionHasSeenIsRefused) {
  TestCluster cluster(3);
  make_talk(cluster, 3);
  Client one(cluster, 1, "talk"), two(cluster, 2, "talk");
  cluster.isolate(1);
  ASSERT_EQ(one.ask("SET k 1"), "OK");
  ASSERT_EQ(two.ask("KV.SESSION " + token_of(one)), "OK");
  EXPECT_THAT(two.ask("SET k 2"), AllOf(StartsWith("-STALE"), HasSubstr("KV.SESSION NEW")));
  EXPECT_THAT(two.ask("KV.AT one SET k 2"), StartsWith("-STALE"));
  EXPECT_EQ(two.ask("KV.AT one GET k"), "nil");
  cluster.heal();
  EXPECT_TRUE(cluster.run_until([&] { return two.ask("SET k 2") == "OK"; }));
  EXPECT_TRUE(cluster.run_until([&] { return one.ask("GET k") == "\"2\""; }));
}

// Each key has other replicas, so the session's counters are ahead of most partitions.
TEST(CausalKeyspace, ACrashThatLosesNothingEndsNoSession) {
  TestCluster cluster(5);
  settle_sessions(cluster, 5);
  ASSERT_EQ(Client(cluster, 1).ask("KV.KEYSPACE CREATE talk level=causal w=3 durability=fsync"),
            "OK");
  cluster.run_for(5s);
  std::string token;
  {
    Client writer(cluster, 1, "talk");
    for (int i = 0; i < 20; ++i) {
      ASSERT_EQ(writer.ask(fmt::format("SET k{} v", i)), "OK");
    }
    token = token_of(writer);
  }
  const auto expect_served = [&](std::uint32_t at) {
    Client reader(cluster, at, "talk");
    ASSERT_EQ(reader.ask("KV.SESSION " + token), "OK");
    for (int i = 0; i < 20; ++i) {
      EXPECT_EQ(reader.ask(fmt::format("GET k{}", i)), "\"v\"") << "node " << at << ", key " << i;
    }
  };
  cluster.crash(1);
  expect_served(3);
  for (std::uint32_t id = 2; id <= 5; ++id) {
    cluster.crash(id);
  }
  for (std::uint32_t id = 1; id <= 5; ++id) {
    cluster.start(id);
  }
  cluster.run_for(5s);
  expect_served(1);
  expect_served(5);
}

}  // namespace
}  // namespace kvorum::node::leaderless_session_test
