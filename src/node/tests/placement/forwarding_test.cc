#include "base/sha1.h"
#include "kv/commands/scripts.h"
#include "node/tests/forwarding_fixture.h"

namespace kvorum::node::forwarding_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

class ForwardingTest : public ForwardingFixture {};

TEST_F(ForwardingTest, PipelinesKeepTheirOrderAtEveryNode) {
  for (const auto at : nodes) {
    EXPECT_THAT(
        plain(at).packet({"SET b 1", "GET b", "INCR b", "SET c x", "KV.AT sequential GET b",
                          "MULTI", "INCR b", "CLIENT GETNAME", "EXEC", "LPUSH b 1", "MGET b c"}),
        ElementsAre("OK", "\"1\"", "2", "OK", "\"2\"", "OK", "QUEUED", "QUEUED", "[3 nil]",
                    StartsWith("-WRONGTYPE"), StartsWith("-CROSSSLOT")));
  }
  expect_nothing_held();
}

TEST_F(ForwardingTest, ReceiptsTokensAndWaitDescribeTheWrite) {
  auto writer = plain(origin);
  const auto reply = writer.ask("KV.RECEIPT SET b 1");
  const auto index = cluster->node(leader(1)).node->machine(PartitionId(1))->applied().value();
  EXPECT_THAT(reply,
              testing::AllOf(StartsWith("[OK"), HasSubstr(fmt::format("\"index\" {}", index)),
                             HasSubstr("disk-quorum"),
                             HasSubstr(fmt::format("\"forwarded-to\" {}", leader(1)))));
  EXPECT_THAT(writer.ask("KV.SESSION"), testing::EndsWith(fmt::format("{:x}\"", index)));
  EXPECT_EQ(writer.ask("WAIT 5 100"), "2");
}

TEST_F(ForwardingTest, KeyspaceWideCommandsCoverAllPartitions) {
  auto one = plain(origin);
  TestClient other(*cluster, origin, "1");
  one.packet({"SET a 1", "SET b 1", "SET c 1", "SET d 1"});
  EXPECT_THAT(one.packet({"DBSIZE", "KEYS *", "KV.ONCE OPEN 7", "KV.ONCE 7 1 INCR b",
                          "KV.ONCE 7 1 INCR b", "KV.ONCE 7 2 INCR a"}),
              ElementsAre("4", R"(["b" "c" "d" "a"])", "7", "2", "2", "2"));
  EXPECT_THAT(other.packet({"SET k v", "FLUSHALL", "DBSIZE"}), ElementsAre("OK", "OK", "0"));
  EXPECT_THAT(one.packet({"RANDOMKEY", "SET b 1", "RANDOMKEY", "SCAN 0"}),
              ElementsAre("nil", "OK", "\"b\"", HasSubstr("[\"b\"]")));
}

TEST_F(ForwardingTest, WatchSeesChangesAndDeletions) {
  auto one = plain(origin);
  const auto exec = [&] { return one.packet({"MULTI", "SET b mine", "EXEC"}).back(); };
  EXPECT_EQ(one.ask("WATCH b {b}2"), "OK");
  plain(leader(1)).packet({"SET {b}2 1", "DEL {b}2"});
  EXPECT_EQ(exec(), "nil");
  one.ask("WATCH b");
  EXPECT_EQ(exec(), "[OK]");
  EXPECT_EQ(one.ask("WATCH b c"), "OK");
  EXPECT_THAT(exec(), StartsWith("-CROSSSLOT"));
}

TEST_F(ForwardingTest, AScriptWithoutKeysFindsItsPartition) {
  for (const auto at : nodes) {
    EXPECT_EQ(cluster->ask(at, "EVAL return(redis.call('incr','a')) 0"), std::to_string(at));
    EXPECT_EQ(cluster->ask(at, "EVAL_RO return(redis.call('exists','a')) 0"), "1");
  }
  const auto sha = cluster->ask(origin, "SCRIPT LOAD return(5)").substr(1, 40);
  EXPECT_EQ(cluster->ask(origin, "EVALSHA " + sha + " 1 b"), "5");
  expect_nothing_held();
}

TEST_F(ForwardingTest, AScriptThatExistsRunsInEveryPartition) {
  const std::string id = "63143b6f8007b98c53ca2149822777b3566f9241";
  auto one = plain(origin);
  EXPECT_THAT(one.packet({"EVAL return 1 b", "EVALSHA " + id + " 1 b", "SCRIPT EXISTS " + id}),
              ElementsAre("nil", "nil", "[0]"));
  one.ask("SCRIPT LOAD return");
  EXPECT_EQ(one.ask("SCRIPT EXISTS " + id), "[1]");
  for (const auto* key : {"a", "b", "c", "d"}) {
    EXPECT_EQ(one.packet({"MULTI", "EVALSHA " + id + " 1 " + key, "EXEC"}).back(), "[nil]") << key;
  }
}

TEST_F(ForwardingTest, EvalshaFollowsEvalIntoEveryPartition) {
  const std::vector<std::pair<std::string, std::string>> forms = {
      {"EVAL", "EVALSHA"}, {"EVAL_RO", "EVALSHA_RO"}, {"EVAL", "KV.ONCE 7 1 EVALSHA"}};
  auto one = plain(origin);
  one.ask("KV.ONCE OPEN 7");
  for (int n = 0; const auto& [by_text, by_id] : forms) {
    const auto text = fmt::format("return({})", ++n);
    std::vector lines{fmt::format("{} {} 1 b", by_text, text)};
    for (const char key : ByteView("acdacd")) {
      lines.push_back(fmt::format("{} {} 1 {}", by_id, sha1_hex(text), key));
    }
    EXPECT_THAT(one.packet(lines), testing::Each(std::to_string(n))) << by_id;
  }
  expect_nothing_held();
}

TEST_F(ForwardingTest, EvalshaFindsItsScriptAfterALostCall) {
  const auto call = "EVALSHA " + sha1_hex("return(4)") + " 1 b";
  auto one = plain(origin);
  ASSERT_EQ(one.ask("EVAL_RO return(4) 1 b"), "4");
  lose_replicas();
  EXPECT_THAT(one.packet({call, call}), testing::Each(StartsWith("-NOLEADER")));
  regain_replicas();
  EXPECT_THAT(one.packet({call, call}), ElementsAre("4", "4"));
}

TEST_F(ForwardingTest, AScriptsTextIsCountedAndSentOnlyUntilACallHasRun) {
  const auto text = "return(1)--" + std::string(50'000, 'x');
  const auto call = "EVALSHA " + sha1_hex(text) + " 1 b";
  auto one = plain(origin);
  const auto used_bytes = [&] {
    const auto info = one.ask("INFO memory");
    const ByteView field = "used_memory_dataset:";
    return std::stoull(info.substr(info.find(field) + field.size()));
  };
  const auto call_bytes = [&] {
    const auto replies = one.count();
    one.send(call);
    const auto bytes = connections(origin).memory().used(MemoryKind::kRequests);
    EXPECT_EQ(await(one, replies), "1");
    return bytes;
  };
  const auto before = used_bytes();
  ASSERT_EQ(one.ask("EVAL_RO " + text + " 1 b"), "1");
  EXPECT_GT(used_bytes(), before + text.size());
  EXPECT_GT(call_bytes(), text.size());
  EXPECT_LT(call_bytes(), text.size());
}

TEST_F(ForwardingTest, AnInvalidTextOfEvalCannotBeLoadedInALeaderlessKeyspace) {
  auto one = plain(origin);
  ASSERT_EQ(one.ask("KV.KEYSPACE CREATE m leaderless conflict=merge conditions=local"), "OK");
  EXPECT_THAT(
      one.packet({"EVAL ( 1 b", "SELECT m", "SCRIPT LOAD ("}),
      ElementsAre(StartsWith("-ERR Error compiling"), "OK", StartsWith("-ERR Error compiling")));
  EXPECT_EQ(one.ask("SCRIPT EXISTS " + sha1_hex("(")), "[0]");
}

TEST_F(ForwardingTest, ATextIsSentAgainOnceItsPartitionHasEvictedIt) {
  const auto call = "EVALSHA " + sha1_hex("return(4)") + " 1 b";
  auto one = plain(origin);
  ASSERT_EQ(one.ask("EVAL_RO return(4) 1 b"), "4");
  ASSERT_EQ(one.ask(call), "4");
  std::vector<std::string> others;
  for (std::size_t i = 0; i <= kv::Scripts::kMostTexts; ++i) {
    others.push_back("EVAL return(0)--" + std::to_string(i) + " 1 b");
  }
  ASSERT_EQ(plain(leader(1)).packet(others).back(), "0");
  EXPECT_THAT(one.ask(call), StartsWith("-NOSCRIPT"));
  EXPECT_EQ(one.ask(call), "4");
}

TEST_F(ForwardingTest, ATransactionCarriesAScriptOnceAndMayBeDiscarded) {
  const auto text = "return(1)--" + std::string(20'000, 'x');
  const auto call = "EVALSHA " + sha1_hex(text) + " 1 b";
  auto one = plain(origin);
  one.packet({"EVAL_RO " + text + " 1 a", "MULTI", call, call, call, call, call});
  EXPECT_LT(connections(origin).memory().used(MemoryKind::kTransactions), 3 * text.size());
  EXPECT_EQ(one.packet({"DISCARD", "MULTI", call, call, "EXEC"}).back(), "[1 1]");
}

TEST_F(ForwardingTest, ScriptFlushRemovesTheTextsThatNodesKeep) {
  const auto call = "EVALSHA " + sha1_hex("return") + " 1 ";
  auto one = plain(origin);
  EXPECT_THAT(one.packet({"EVAL return 1 a", call + "b", "SCRIPT FLUSH", call + "c"}),
              ElementsAre("nil", "nil", "OK", StartsWith("-NOSCRIPT")));
  EXPECT_THAT(one.packet({call + "b", call + "d", "EVAL_RO return 1 a", call + "b"}),
              ElementsAre(StartsWith("-NOSCRIPT"), StartsWith("-NOSCRIPT"), "nil", "nil"));
}

TEST_F(ForwardingTest, CommandsHaveThePermissionsOfTheirUser) {
  ASSERT_EQ(cluster->ask(origin, "ACL SETUSER u on >p ~b +@all"), "OK");
  auto user = plain(origin);
  EXPECT_THAT(user.packet({"AUTH u p", "GET {b}2", "EVAL return(redis.call('set','{b}3',1)) 1 b"}),
              ElementsAre("OK", StartsWith("-NOPERM"), StartsWith("-")));
  EXPECT_THAT(cluster->ask(origin, "ACL LOG"), HasSubstr("{b}3"));
  user.send("BLPOP b 0");
  cluster->run_for(200ms);
  plain(origin).packet({"ACL SETUSER u resetkeys", "RPUSH b x"});
  EXPECT_THAT(await(user, 4), StartsWith("-NOPERM"));
  EXPECT_EQ(cluster->ask(origin, "EXISTS b {b}3"), "1");
}

TEST_F(ForwardingTest, ABrokenLinkMakesSentWritesUnknownAndRepeatsReads) {
  auto one = plain(origin);
  const auto host = leader(1);
  cluster->delays[{NodeId(host), NodeId(origin)}] = 300ms;
  for (const auto* line : {"GET b", "INCR b", "GET b"}) {
    one.send(line);
  }
  cluster->run_for(100ms);
  cluster->cut(origin, host);
  await(one, 3);
  EXPECT_THAT(cluster->replies(origin, one.conn()),
              ElementsAre("OK", StartsWith("-TIMEOUT"), StartsWith("-UNKNOWN"), "\"1\""));
  EXPECT_EQ(one.ask("INCR b"), "2");
  cluster->run_for(5s);  // until the host notices the silence

  expect_nothing_held();
}

TEST_F(ForwardingTest, WithoutAReplicaAPipelineFailsWithinOneTimeout) {
  auto one = plain(origin);
  lose_replicas();
  const auto began = cluster->now().mono;
  EXPECT_THAT(one.packet({"SET b 1", "GET b", "KV.ONCE 1 1 INCR b", "WATCH b"}),
              ElementsAre(StartsWith("-NOLEADER"), StartsWith("-NOLEADER"), StartsWith("-UNKNOWN"),
                          StartsWith("-NOLEADER")));
  EXPECT_LT(cluster->now().mono - began, 6s);
  regain_replicas();
  EXPECT_THAT(one.packet({"MULTI", "SET b 1", "EXEC", "GET b"}),
              ElementsAre("OK", "QUEUED", "nil", "nil"));
}

TEST_F(ForwardingTest, BlockedClientsAreServedUnblockedAndCancelled) {
  auto gone = blocked_in(origin, "BLPOP b 0");
  auto unblocked = blocked_in(origin, "BLPOP b 0");
  auto served = blocked_in(origin, "BLPOP b 0");
  cluster->run_for(6s);
  cluster->node(origin).node->disconnect(gone.conn());
  EXPECT_EQ(cluster->ask(origin, fmt::format("CLIENT UNBLOCK {} ERROR", unblocked.conn().value())),
            "1");
  EXPECT_THAT(await(unblocked), StartsWith("-UNBLOCKED"));
  cluster->ask(origin, "RPUSH b x y");
  EXPECT_EQ(await(served), R"(["b" "x"])");
  EXPECT_THAT(served.packet({"BLPOP b 1", "BLPOP b 1"}), ElementsAre(R"(["b" "y"])", "nil"));
  expect_nothing_held();
}

TEST_F(ForwardingTest, AnElementOnItsWayToAClosedConnectionIsPutBack) {
  auto gone = blocked_in(origin, "BLPOP b 0");
  cluster->delays[{NodeId(leader(1)), NodeId(origin)}] = 200ms;
  cluster->ask(leader(1), "RPUSH b x");
  cluster->run_for(300ms);
  EXPECT_EQ(cluster->ask(leader(1), "LLEN b"), "0");
  cluster->node(origin).node->disconnect(gone.conn());
  cluster->run_for(50ms);
  auto served = plain(origin);
  EXPECT_EQ(served.ask("BLPOP b 1"), R"(["b" "x"])");
  cluster->node(origin).node->disconnect(served.conn());
  cluster->run_for(50ms);
  EXPECT_EQ(cluster->ask(leader(1), "LLEN b"), "0");
}

TEST_F(ForwardingTest, AnElementFromASilentHostIsPutBack) {
  auto waiting = blocked_in(origin, "BLPOP b 0");
  const auto host = leader(1);
  const auto next = holders(1)[holders(1).front() == host ? 1 : 0];
  cluster->delays[{NodeId(origin), NodeId(host)}] = 100ms;
  cluster->ask(host, "RPUSH b x");
  cluster->run_for(50ms);  // the confirmation is on its way
  cluster->delays[{NodeId(host), NodeId(origin)}] = 4s;
  cluster->run_for(100ms);
  EXPECT_EQ(cluster->ask(host, "LLEN b"), "0");
  ASSERT_EQ(cluster->ask(next, "KV.LEAD"), "OK");
  EXPECT_TRUE(
      cluster->run_until([&] { return connections(origin).closed.contains(waiting.conn()); }));
  cluster->run_for(500ms);
  EXPECT_EQ(cluster->ask(next, "LRANGE b 0 -1"), R"(["x"])");
}

TEST_F(ForwardingTest, AStoppingNodeDeliversWhatWasPoppedAndClosesTheRest) {
  auto served = blocked_in(origin, "BLPOP b 0");
  auto closed = blocked_in(origin, "BLPOP b 0");
  cluster->delays[{NodeId(leader(1)), NodeId(origin)}] = 200ms;
  cluster->ask(leader(1), "RPUSH b x");
  cluster->run_for(300ms);
  cluster->node(origin).node->begin_shutdown(cluster->now());
  EXPECT_EQ(await(served), R"(["b" "x"])");
  cluster->run_for(1s);
  EXPECT_THAT(connections(origin).closed, ElementsAre(closed.conn()));
  EXPECT_EQ(closed.count(), 1U);
}

TEST_F(ForwardingTest, ALaneLeavesASilentHostSoonAfterTheElection) {
  auto one = plain(origin);
  cluster->isolate(leader(1));
  const auto began = cluster->now().mono;
  EXPECT_THAT(one.packet({"SET b 1", "GET b"}), ElementsAre(StartsWith("-UNKNOWN"), "nil"));
  EXPECT_LT(cluster->now().mono - began, 3s);
}

TEST_F(ForwardingTest, ABusyLaneLeavesAHostWithoutQuorum) {
  auto one = plain(origin);
  const auto host = leader(1);
  for (const auto at : holders(1)) {
    cluster->cut(host, at);
  }
  for (int i = 0; i < 100; ++i) {
    one.send("SET b 1");
    cluster->run_for(100ms);
  }
  EXPECT_EQ(one.count(), 101U);
  EXPECT_EQ(one.last(), "OK");
}

TEST_F(ForwardingTest, ABlockedClientKeepsItsDeadlineWhenItsHostStops) {
  const auto began = cluster->now().mono;
  auto expiring = blocked_in(origin, "BLPOP b 4");
  auto reader = blocked_in(origin, "XREAD BLOCK 0 STREAMS {b}s $");
  cluster->run_for(2s);
  const auto host = leader(1);
  cluster->node(host).node->begin_shutdown(cluster->now());
  EXPECT_EQ(cluster->ask(origin, "XADD {b}s 1-1 f v"), "\"1-1\"");
  ASSERT_TRUE(cluster->run_until([&] { return cluster->node(host).node->idle(); }));
  cluster->crash(host);
  EXPECT_THAT(await(reader), HasSubstr("1-1"));
  EXPECT_EQ(await(expiring), "nil");
  EXPECT_LT(cluster->now().mono - began, 5s);
}

TEST_F(ForwardingTest, BlockedClientsOutlastTheirReplica) {
  place(5);
  std::vector<TestClient> waiting;
  for (const auto at : nodes) {
    waiting.push_back(blocked_in(at, "BLPOP b 0"));
    waiting.back().send("INCR {b}n");
  }
  place(3);
  expect_replicas(3);
  cluster->ask(origin, "RPUSH b x x x x x x");
  for (const auto& one : waiting) {
    await(one, 2);
  }
  EXPECT_THAT(plain(origin).packet({"LLEN b", "GET {b}n"}), ElementsAre("0", "\"6\""));
}

TEST_F(ForwardingTest, AClientThatDoesNotReadHoldsLittleOnBothNodes) {
  constexpr std::size_t kValueBytes = std::size_t{1} << 20;
  const std::string value(kValueBytes, 'v');
  auto one = plain(origin);
  ASSERT_EQ(one.ask("SET b " + value), "OK");
  connections(origin).full.insert(one.conn());
  for (int i = 0; i < 20; ++i) {
    one.send("GET b");
  }
  cluster->run_for(6s);
  for (const auto at : {origin, leader(1)}) {
    EXPECT_GT(held_bytes(at), kValueBytes / 16);
    EXPECT_LT(held_bytes(at), 3 * kValueBytes);
  }
  connections(origin).full.clear();
  cluster->node(origin).node->room(one.conn(), cluster->now());
  await(one, 21);
  EXPECT_EQ(std::ranges::count(cluster->replies(origin, one.conn()), '"' + value + '"'), 20);
  expect_nothing_held();
}

TEST_F(ForwardingTest, TheHostEnforcesMaxmemoryWithinAPipeline) {
  auto one = plain(origin);
  one.packet({"KV.ONCE OPEN 7", "CONFIG SET maxmemory 10000"});
  std::vector<std::string> lines(100);
  std::ranges::generate(lines, [i = 0]() mutable {
    return fmt::format("SET {{b}}{} {}", i++, std::string(1000, 'v'));
  });
  EXPECT_THAT(one.packet(lines).back(), StartsWith("-OOM"));
  EXPECT_LE(std::stoi(one.ask("DBSIZE")), 11);
  cluster->run_for(1s);
  EXPECT_THAT(one.ask("KV.ONCE 7 1 INCR b"), StartsWith("-OOM"));
  one.ask("CONFIG SET maxmemory 0");
  EXPECT_EQ(one.ask("KV.ONCE 7 1 INCR b"), "1");
}

TEST_F(ForwardingTest, DroppingTheKeyspaceEndsItsForwardedRequests) {
  ASSERT_EQ(cluster->ask(origin, "KV.KEYSPACE ALTER db1 replicas=3"), "OK");
  settle();
  TestClient one(*cluster, outsider(kPartitions + 1), "1");
  one.send("BLPOP b 0");
  one.send("DBSIZE");
  cluster->run_for(200ms);
  cluster->ask(origin, "KV.KEYSPACE DROP db1");
  EXPECT_THAT(await(one, 2), StartsWith("-NOKEYSPACE"));
  expect_nothing_held();
}

}  // namespace

}  // namespace kvorum::node::forwarding_test
