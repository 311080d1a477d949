// Settings and pauses that change how one node treats its clients.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/sha1.h"
#include "node/tests/test_client.h"

namespace kvorum::node::node_settings_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

struct NodeSettings : testing::Test {
  void SetUp() override {
    cluster.wait_leader();
    cluster.run_for(2s);
  }
  TestClient connect() { return {cluster, 1, "main"}; }
  std::string ask(const std::string& line) { return cluster.ask(1, line); }
  // Returns the replies that have arrived after 200 ms.
  std::vector<std::string> send(const std::vector<std::vector<std::string>>& commands) {
    const auto conn = cluster.connect(1);
    for (const auto& command : commands) {
      cluster.send(1, conn, command);
    }
    cluster.run_for(200ms);
    return cluster.replies(1, conn);
  }

  TestCluster cluster{1, 1, [](Options& options) {
                        options.work_slice = std::chrono::microseconds(20);
                        options.script_timeout = 1s;
                      }};
};

TEST_F(NodeSettings, ALongScriptCausesBusyOnlyWithAThreshold) {
  auto transaction = connect();
  ASSERT_THAT(transaction.packet({"MULTI", "INCR n"}), ElementsAre("OK", "QUEUED"));
  ASSERT_THAT(send({{"EVAL", "while true do end", "0"}}), ElementsAre());
  EXPECT_EQ(ask("PING"), "PONG");
  ASSERT_EQ(ask("CONFIG SET lua-time-limit 60000"), "OK");
  EXPECT_EQ(ask("PING"), "PONG");
  ASSERT_EQ(ask("CONFIG SET busy-reply-threshold 10"), "OK");
  EXPECT_EQ(ask("CONFIG GET lua-time-limit"), R"(["lua-time-limit" "10"])");
  EXPECT_THAT(ask("PING"), StartsWith("-BUSY"));
  EXPECT_THAT(ask("INCR n"), StartsWith("-BUSY"));
  EXPECT_THAT(transaction.ask("EXEC"),
              StartsWith("-EXECABORT Transaction discarded because of: BUSY"));
  EXPECT_EQ(ask("SCRIPT KILL"), "OK");
  EXPECT_EQ(transaction.ask("INCR n"), "1");
}

TEST_F(NodeSettings, ALongFunctionIsReportedAndNeedsItsOwnKillWhenBusy) {
  const std::string library =
      "#!lua name=l\nredis.register_function('spin', function() while true do end end)";
  ASSERT_THAT(send({{"FUNCTION", "LOAD", library}}), ElementsAre("\"l\""));
  ASSERT_THAT(send({{"FCALL", "spin", "0", "x"}}), ElementsAre());
  const auto* const running = R"(["name" "spin" "command" ["fcall" "spin" "0" "x"] "duration_ms")";
  EXPECT_THAT(ask("FUNCTION STATS"), HasSubstr(running));
  ASSERT_EQ(ask("CONFIG SET busy-reply-threshold 10"), "OK");
  EXPECT_THAT(ask("FUNCTION STATS"), HasSubstr(R"("libraries_count" 1 "functions_count" 1)"));
  EXPECT_THAT(ask("SCRIPT KILL"), HasSubstr("use FUNCTION KILL"));
  EXPECT_EQ(ask("FUNCTION KILL"), "OK");
  EXPECT_THAT(ask("FUNCTION STATS"), HasSubstr(R"("running_script" nil)"));
  ASSERT_THAT(send({{"EVAL", "while true do end", "0"}}), ElementsAre());
  EXPECT_THAT(ask("FUNCTION KILL"), HasSubstr("use SCRIPT KILL"));
  EXPECT_EQ(ask("SCRIPT KILL"), "OK");
}

TEST_F(NodeSettings, APauseOfWritesHoldsPfcountAndPublish) {
  ASSERT_EQ(ask("CLIENT PAUSE 60000 WRITE"), "OK");
  EXPECT_THAT(send({{"PFCOUNT", "h"}}), ElementsAre());
  EXPECT_THAT(send({{"PUBLISH", "c", "m"}}), ElementsAre());
  EXPECT_THAT(ask("INFO clients"), HasSubstr("blocked_clients:2\r"));
}

TEST_F(NodeSettings, AClientCountsAsBlockedEachTimeThatItWaits) {
  auto worker = connect();
  for (int round = 0; round < 2; ++round) {
    const auto replies = worker.count();
    worker.send("SET k v");
    worker.send("BLPOP jobs 0");
    ASSERT_EQ(ask("SET k w"), "OK");
    ASSERT_EQ(ask("SET k x"), "OK");
    ASSERT_EQ(ask("SET k y"), "OK");
    EXPECT_THAT(ask("INFO clients"), HasSubstr("blocked_clients:1\r"));
    ASSERT_EQ(ask("RPUSH jobs a"), "1");
    ASSERT_TRUE(cluster.run_until([&] { return worker.count() == replies + 2; }));
    EXPECT_THAT(ask("INFO clients"), HasSubstr("blocked_clients:0\r"));
  }
}

TEST_F(NodeSettings, ShutdownAbortsATransaction) {
  EXPECT_THAT(connect().packet({"MULTI", "SHUTDOWN", "EXEC"}),
              ElementsAre("OK", HasSubstr("not allowed inside"), StartsWith("-EXECABORT")));
}

TEST_F(NodeSettings, FixedSettingsAreReportedButCannotChange) {
  EXPECT_EQ(ask("CONFIG GET *of maxmemory-samples"),
            R"(["maxmemory-samples" "10" "replicaof" "" "slaveof" ""])");
  EXPECT_THAT(ask("CONFIG SET bind 0.0.0.0"), HasSubstr("immutable"));
  EXPECT_THAT(ask("CONFIG SET port 1"), HasSubstr("immutable"));
}

TEST_F(NodeSettings, ApproximateTrimmingUsesTheConfiguredBatches) {
  EXPECT_THAT(ask("CONFIG SET stream-node-max-entries 0"), HasSubstr("between 1 and 10000"));
  connect().packet(std::vector<std::string>(20, "XADD s * f v"));
  EXPECT_EQ(ask("XTRIM s MAXLEN ~ 13"), "0");
  ASSERT_EQ(ask("CONFIG SET stream-node-max-entries 3"), "OK");
  EXPECT_EQ(ask("XTRIM s MAXLEN ~ 13"), "6");
  EXPECT_EQ(ask("EVAL return(redis.call(unpack(ARGV))) 0 XTRIM s MAXLEN ~ 9"), "3");
}

TEST_F(NodeSettings, InfoCountsOnlyLargeCollectionsAsLazilyFreed) {
  connect().packet(std::vector<std::string>(200, "XADD long * f v"));
  ask("XADD short * f v");
  ASSERT_EQ(ask("UNLINK long short"), "2");
  cluster.run_for(100ms);
  EXPECT_THAT(ask("INFO memory"), HasSubstr("pending_objects:0\r\nlazyfreed_objects:1\r"));
  ask("CONFIG RESETSTAT");
  EXPECT_THAT(ask("INFO memory"), HasSubstr("lazyfreed_objects:0\r"));
}

TEST_F(NodeSettings, InfoCountsTheWritesThatChangedKeysSinceASave) {
  connect().packet({"SETBIT a 0 0", "SETBIT a 0 0", "SETBIT a 0 1", "SETBIT a 9 0", "DEL absent",
                    "BITFIELD a SET u1 0 1", "BITFIELD a SET u1 0 0"});
  EXPECT_THAT(ask("INFO persistence"), HasSubstr("rdb_changes_since_last_save:4\r"));
  ASSERT_EQ(ask("SAVE"), "OK");
  EXPECT_THAT(ask("INFO persistence"), HasSubstr("rdb_changes_since_last_save:0\r"));
}

TEST_F(NodeSettings, APauseOfWritesLetsScriptsWithoutWritesRun) {
  const std::string script = "#!lua flags=no-writes\nreturn 1";
  const std::string library =
      "#!lua name=l\nlocal function f() return 2 end redis.register_function('w', f) "
      "redis.register_function{function_name='r', callback=f, flags={'no-writes'}}";
  ASSERT_EQ(send({{"SCRIPT", "LOAD", script}}).size(), 1U);
  ASSERT_THAT(send({{"FUNCTION", "LOAD", library}}), ElementsAre("\"l\""));
  ASSERT_EQ(ask("CLIENT PAUSE 60000 WRITE"), "OK");
  EXPECT_THAT(
      send({{"EVAL", script, "0"}, {"EVALSHA", sha1_hex(script), "0"}, {"FCALL", "r", "0"}}),
      ElementsAre("1", "1", "2"));
  EXPECT_THAT(send({{"MULTI"}, {"EVAL", script, "0"}, {"EXEC"}}),
              ElementsAre("OK", "QUEUED", "[1]"));
  EXPECT_THAT(send({{"EVAL", "return 1", "0"}}), ElementsAre());
  EXPECT_THAT(send({{"FCALL", "w", "0"}}), ElementsAre());
}

TEST_F(NodeSettings, TheOldestTrackedKeysAreInvalidatedAtTheLimit) {
  auto client = connect();
  client.packet({"HELLO 3", "CLIENT TRACKING ON", "GET first", "GET second"});
  const auto before = client.count();
  ASSERT_EQ(ask("CONFIG SET tracking-table-max-keys 1"), "OK");
  cluster.run_for(10ms);
  EXPECT_EQ(client.count(), before + 1);
  EXPECT_THAT(client.last(), HasSubstr("first"));
  EXPECT_THAT(ask("INFO stats"), HasSubstr("tracking_total_keys:1\r"));
}

TEST_F(NodeSettings, BroadcastTrackingForgetsTheKeysOfTheEarlierMode) {
  auto other = connect();  // without any tracking client, the table would be emptied
  other.packet({"HELLO 3", "CLIENT TRACKING ON"});
  auto client = connect();
  client.packet({"HELLO 3", "CLIENT TRACKING ON", "GET k"});
  client.packet({"CLIENT TRACKING OFF", "CLIENT TRACKING ON BCAST"});
  const auto before = client.count();
  ASSERT_EQ(ask("SET k 1"), "OK");
  cluster.run_for(10ms);
  EXPECT_EQ(client.count(), before + 1);
}

TEST_F(NodeSettings, NoKeyFitsInAMaxmemoryOfOneByte) {
  ASSERT_EQ(ask("CONFIG SET maxmemory 1"), "OK");
  EXPECT_THAT(ask("SET k v"), StartsWith("-OOM"));
  EXPECT_THAT(send({{"EVAL", "return redis.call('SET', 'k', 'v')", "0"}}),
              ElementsAre(StartsWith("-OOM")));
}

TEST_F(NodeSettings, InfoCountsTheCachedScripts) {
  ASSERT_EQ(send({{"SCRIPT", "LOAD", "return 1"}, {"EVAL", "return 2", "0"}}).size(), 2U);
  EXPECT_THAT(ask("INFO memory"), HasSubstr("number_of_cached_scripts:2\r"));
  ASSERT_EQ(ask("SCRIPT FLUSH"), "OK");
  EXPECT_THAT(ask("INFO memory"), HasSubstr("number_of_cached_scripts:0\r"));
}

TEST(PipelinedScriptLoads, MayOutlastTheRequestTimeoutTogether) {
  TestCluster cluster(3, 1, [](Options& options) { options.request_timeout = 1s; });
  const auto leader = cluster.wait_leader();
  cluster.run_for(2s);
  constexpr std::size_t kLoads = 600;
  const auto conn = cluster.connect(leader);
  for (std::size_t i = 0; i < kLoads; ++i) {
    cluster.send(leader, conn, {"SCRIPT", "LOAD", "return " + std::to_string(i)});
  }
  ASSERT_TRUE(
      cluster.run_until([&] { return cluster.replies(leader, conn).size() == kLoads; }, 60s));
  EXPECT_THAT(cluster.replies(leader, conn), testing::Each(StartsWith("\"")));
}

}  // namespace
}  // namespace kvorum::node::node_settings_test
