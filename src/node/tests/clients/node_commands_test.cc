// Commands that concern a node: in transactions and scripts, and those that tools send.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/sha1.h"
#include "node/base/version.h"
#include "node/tests/test_client.h"

namespace kvorum::node::node_commands_test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

class NodeCommands : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.run_until([&] {
      return client_.ask("KV.STATUS").find(fmt::format("cluster-version:{}", kNewestVersion)) !=
             std::string::npos;
    }));
  }

  // The reply of EXEC.
  std::string exec(std::vector<std::string> lines, const std::string& last = "EXEC") {
    lines.insert(lines.begin(), "MULTI");
    lines.push_back(last);
    return client_.packet(lines).back();
  }
  std::string call(const std::string& line) {
    return client_.ask("EVAL return(redis.call(unpack(ARGV))) 0 " + line);
  }
  std::int64_t figure(std::uint32_t node, const std::string& name) {
    const auto info = cluster_.ask(node, "INFO");
    return std::stoll(info.substr(info.find('\n' + name + ':') + name.size() + 2));
  }
  // Of all nodes.
  std::string hits_and_misses() {
    std::int64_t hits = 0;
    std::int64_t misses = 0;
    for (const std::uint32_t node : {1U, 2U, 3U}) {
      hits += figure(node, "keyspace_hits");
      misses += figure(node, "keyspace_misses");
      cluster_.ask(node, "CONFIG RESETSTAT");
    }
    return fmt::format("{}/{}", hits, misses);
  }

  TestCluster cluster_{3};
  std::uint32_t follower_ = cluster_.wait_leader() % 3 + 1;
  TestClient client_{cluster_, follower_, "main"};
};

TEST_F(NodeCommands, RunAtTheirPlacesInTransactions) {
  EXPECT_EQ(
      exec({"CLIENT GETNAME", "INCR n", "CLIENT SETNAME ann", "CLIENT GETNAME", "MODULE LIST"}),
      R"([nil 1 OK "ann" []])");
  EXPECT_THAT(exec({"GET n", "TIME"}), StartsWith(R"(["1" ["10)"));
  EXPECT_THAT(exec({"INFO server", "INCRBYFLOAT n 1"}),
              AllOf(HasSubstr("redis_version:"), EndsWith(R"( "2"])")));
  EXPECT_THAT(exec({"CLIENT NO-EVICT maybe", "MEMORY PURGE"}),
              AllOf(HasSubstr("-ERR "), EndsWith(" OK]")));
  EXPECT_EQ(exec({"WAIT 5 0"}), "[1]");
  const auto once = "KV.ONCE " + client_.ask("KV.ONCE OPEN") + " 1 EXEC";
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(exec({"INCR n", "CLIENT GETNAME"}, once), R"([3 "ann"])");
  }
}

TEST_F(NodeCommands, KeepTheirPlacesInPipelinesAndLongReplies) {
  EXPECT_THAT(client_.packet({"MULTI", "INCR n", "CLIENT SETNAME a", "EXEC", "GET n", "MULTI",
                              "CLIENT GETNAME", "INCR n", "EXEC"}),
              ElementsAre("OK", "QUEUED", "QUEUED", "[1 OK]", "\"1\"", "OK", "QUEUED", "QUEUED",
                          R"(["a" 2])"));
  client_.ask("SET long " + std::string(600'000, 'x'));
  EXPECT_TRUE(exec({"INCRBYFLOAT n 1", "GET long", "CLIENT GETNAME"}).ends_with(R"(xx" "a"])"));
}

TEST_F(NodeCommands, DoNotRunInAnAbortedTransaction) {
  client_.packet({"WATCH k", "SET k 1"});
  EXPECT_THAT(exec({"CLIENT SETNAME ann", "SET k 2"}), StartsWith("nil"));
  for (const std::string line : {"SAVE", "CLIENT REPLY OFF", "CONFIG SET maxmemory 1", "MONITOR"}) {
    EXPECT_THAT(exec({"CLIENT SETNAME ann", line}), StartsWith("-EXECABORT")) << line;
  }
  EXPECT_THAT(exec(std::vector<std::string>(1025, "TIME")), StartsWith("-EXECABORT"));
  EXPECT_EQ(client_.ask("CLIENT GETNAME"), "nil");
}

TEST_F(NodeCommands, ScriptLoadInATransactionServesLaterCalls) {
  const auto id = sha1_hex("return(7)");
  EXPECT_EQ(exec({"SCRIPT LOAD return(7)", "EVALSHA " + id + " 0"}), "[\"" + id + "\" 7]");
  EXPECT_EQ(cluster_.ask(follower_ % 3 + 1, "EVALSHA " + id + " 0"), "7");
  EXPECT_THAT(exec({"SCRIPT LOAD return("}), HasSubstr("Error compiling"));
}

TEST_F(NodeCommands, ScriptsMayCallThem) {
  client_.ask("SET k 1");
  EXPECT_THAT(call("INFO server"), HasSubstr("redis_version:"));
  EXPECT_EQ(call("SELECT 0"), "OK");
  EXPECT_THAT(call("SELECT 1"), HasSubstr("limited to one keyspace"));
  EXPECT_EQ(call("WAIT 5 0"), "1");
  EXPECT_EQ(call("RANDOMKEY"), "\"k\"");
  EXPECT_THAT(call("CONFIG GET save"), HasSubstr("not allowed from script"));
  EXPECT_THAT(call("MEMORY STATS"), HasSubstr("Wrong number of args"));
}

TEST_F(NodeCommands, AFlushInAScriptIsUndoneIfTheScriptFails) {
  const std::string flush = "EVAL redis.call('FLUSHDB');redis.call('SET','new',1);";
  client_.ask("SET old 1");
  EXPECT_THAT(exec({flush + "error('x') 0", "MGET old new"}), EndsWith(R"( ["1" nil]])"));
  EXPECT_THAT(exec({"FLUSHDB", "SET old 2", flush + "error('x') 0", "MGET old new"}),
              EndsWith(R"( ["2" nil]])"));
  EXPECT_EQ(client_.ask(flush + "return(redis.call('DBSIZE')) 0"), "1");
  EXPECT_EQ(client_.ask("MGET old new"), R"([nil "1"])");
  EXPECT_TRUE(same_digests(cluster_, 3, "main"));
}

TEST_F(NodeCommands, CopyMayNameItsOwnDatabase) {
  client_.ask("SET a 1");
  EXPECT_EQ(client_.ask("COPY a b DB 0"), "1");
  EXPECT_EQ(client_.ask("COPY a b DB 0"), "0");
  EXPECT_EQ(call("COPY a b DB 0 REPLACE"), "1");
  EXPECT_THAT(client_.ask("COPY a c DB 1"), StartsWith("-ERR"));
  EXPECT_THAT(call("COPY a c DB 1"), StartsWith("-ERR"));
}

TEST_F(NodeCommands, SavesWaitForTheirCheckpoints) {
  cluster_.run_for(2s);
  const auto started = std::stoll(client_.ask("LASTSAVE"));
  client_.ask("SET k 1");
  auto& node = cluster_.node(follower_);
  node.disk_held = node.ingests_held = true;
  EXPECT_EQ(client_.ask("BGSAVE"), "Background saving started");
  cluster_.run_for(100ms);
  EXPECT_EQ(figure(follower_, "rdb_bgsave_in_progress"), 1);
  EXPECT_EQ(figure(follower_, "rdb_last_save_time"), started);
  node.disk_held = node.ingests_held = false;
  EXPECT_EQ(client_.ask("SAVE"), "OK");
  EXPECT_EQ(figure(follower_, "rdb_bgsave_in_progress"), 0);
  EXPECT_GT(std::stoll(client_.ask("LASTSAVE")), started);
}

TEST_F(NodeCommands, WaitAofCountsDisks) {
  for (const std::uint32_t node : {1U, 2U, 3U}) {
    cluster_.node(node).disk_held = node != follower_ && node != cluster_.leader();
  }
  client_.ask("SET k 1");
  EXPECT_EQ(client_.ask("WAITAOF 1 2 100"), "[1 1]");
  for (const std::uint32_t node : {1U, 2U, 3U}) {
    cluster_.node(node).disk_held = false;
  }
  EXPECT_EQ(client_.ask("WAITAOF 1 2 0"), "[1 2]");
  EXPECT_THAT(client_.ask("WAITAOF 2 0 0"), HasSubstr("out of range"));
}

TEST_F(NodeCommands, UsedMemoryIsWhatMaxmemoryLimits) {
  client_.ask("SET k 12");
  EXPECT_EQ(figure(follower_, "used_memory"), 48 + 1 + 2);
  EXPECT_THAT(client_.ask("MEMORY STATS"), HasSubstr(R"("keys.count" 1 )"));
}

TEST_F(NodeCommands, EachReadKeyIsOneHitOrMissInTheCluster) {
  client_.packet({"HSET h f v", "SET k v"});
  EXPECT_EQ(hits_and_misses(), "0/0");
  client_.packet({"HGET h f", "HGETALL h", "HMGET none f", "MGET k none", "GETEX k", "GET k"});
  EXPECT_EQ(hits_and_misses(), "5/2");
  exec({"GET new", "SET new 1", "GET new", "COPY new other"});
  EXPECT_EQ(hits_and_misses(), "2/1");
  call("GETDEL k");
  call("GET k");
  EXPECT_EQ(hits_and_misses(), "1/1");
}

TEST_F(NodeCommands, AWaitingConsumerIsNotIdle) {
  client_.ask("XGROUP CREATE jobs workers 0 MKSTREAM");
  for (int i = 0; i < 16; ++i) {
    client_.ask("XREADGROUP GROUP workers ann BLOCK 500 STREAMS jobs >");
  }
  const auto info = client_.ask("XINFO CONSUMERS jobs workers");
  EXPECT_LT(std::stoi(info.substr(info.find("\"idle\" ") + 7)), 1700) << info;
}

TEST_F(NodeCommands, ABadSubcommandAbortsATransaction) {
  for (const std::string line : {"CLIENT NOSUCH", "CLIENT SETNAME", "CONFIG GET", "PUBSUB NUMPAT x",
                                 "OBJECT ENCODING k k", "SCRIPT LOAD a b"}) {
    EXPECT_THAT(exec({"INCR n", line}), StartsWith("-EXECABORT")) << line;
  }
  EXPECT_THAT(client_.packet({"MULTI", "CLIENT ID 1", "SAVE", "DISCARD", "GET n"}),
              ElementsAre("OK", "-ERR wrong number of arguments for 'client|id' command",
                          "-ERR Command not allowed inside a transaction: 'save'", "OK", "nil"));
}

TEST_F(NodeCommands, EveryStepFindsTheCommandInsideAPrefix) {
  TestClient monitor(cluster_, follower_, "main");
  ASSERT_EQ(monitor.ask("MONITOR"), "OK");
  EXPECT_THAT(client_.packet({"MULTI", "KV.IF 0 DEL k"}), ElementsAre("OK", "QUEUED"));
  EXPECT_THAT(monitor.last(), EndsWith(R"("DEL" "k")"));
  client_.packet({"DISCARD", "CLIENT PAUSE 500"});
  const auto began = cluster_.now().mono;
  EXPECT_THAT(client_.ask("KV.AT linearizable SCAN 0"), StartsWith("["));
  EXPECT_GE(cluster_.now().mono - began, 400ms);
}

TEST_F(NodeCommands, TheLeaderShowsAndCountsTheCallsOfScripts) {
  const auto leader = cluster_.wait_leader();
  TestClient monitor(cluster_, leader, "main");
  ASSERT_EQ(monitor.ask("MONITOR"), "OK");
  EXPECT_EQ(call("SET k v"), "OK");
  EXPECT_THAT(monitor.last(), EndsWith(R"([0 lua] "SET" "k" "v")"));
  EXPECT_THAT(call("LPUSH k v"), StartsWith("-WRONGTYPE"));
  EXPECT_THAT(call("AUTH secret"), StartsWith("-ERR"));
  EXPECT_THAT(monitor.last(), EndsWith(R"("LPUSH" "k" "v")"));
  const auto counted = [](const char* name, int calls, int rejected, int failed) {
    return HasSubstr(fmt::format(
        "cmdstat_{}:calls={},usec=0,usec_per_call=0.00,rejected_calls={},failed_calls={}", name,
        calls, rejected, failed));
  };
  EXPECT_THAT(cluster_.ask(leader, "INFO commandstats"),
              AllOf(counted("set", 1, 0, 0), counted("lpush", 1, 0, 1), counted("auth", 0, 1, 0)));
}

TEST_F(NodeCommands, ErrorsOfScriptsCountByTheirOwnCode) {
  for (const std::string code : {"MY_CODE", "MY_CODE", "other"}) {
    client_.ask("EVAL return{err=ARGV[1]..string.char(32,120)} 0 " + code);
  }
  EXPECT_THAT(client_.ask("INFO errorstats"),
              AllOf(HasSubstr("errorstat_MY_CODE:count=2\r"), testing::Not(HasSubstr("other"))));
}

TEST_F(NodeCommands, AFlushInAScriptIsAuditedByTheNodeOfItsClient) {
  EXPECT_EQ(call("FLUSHDB"), "OK");
  cluster_.run_for(1ms);
  EXPECT_THAT(cluster_.node(follower_).notes,
              HasSubstr("audit: default from test: FLUSHDB (script)"));
  EXPECT_EQ(client_.ask("ACL LOG"), "[]");
}

TEST_F(NodeCommands, DescribingAKeyspaceIsNotAudited) {
  EXPECT_THAT(client_.ask("KV.KEYSPACE DESCRIBE main"), HasSubstr("main"));
  cluster_.run_for(1ms);
  EXPECT_THAT(cluster_.node(follower_).notes, testing::Not(HasSubstr("audit:")));
}

TEST_F(NodeCommands, AFlushDoesNotAbortTheWatcherOfAnAbsentKey) {
  for (const std::string flush : {"FLUSHDB", "FLUSHALL"}) {
    EXPECT_THAT(client_.packet({"SET k 1", "WATCH absent", flush}), ElementsAre("OK", "OK", "OK"));
    EXPECT_EQ(exec({"INCR n"}), "[1]") << flush;
  }
}

TEST(ReplicaCount, InfoAndRoleLeaveOutANodeThatIsDown) {
  TestCluster cluster(3);
  cluster.wait_leader();
  const auto listed = [&cluster] { return std::ranges::count(cluster.ask(1, "ROLE"), '[') - 2; };
  EXPECT_THAT(cluster.ask(1, "INFO replication"), testing::HasSubstr("connected_slaves:2"));
  EXPECT_EQ(listed(), 2);
  cluster.crash(3);
  cluster.run_for(1s);
  EXPECT_THAT(cluster.ask(1, "INFO replication"), testing::HasSubstr("connected_slaves:1"));
  EXPECT_EQ(listed(), 1);
}

}  // namespace
}  // namespace kvorum::node::node_commands_test
