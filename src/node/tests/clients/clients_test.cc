// What operators ask of a running node: who is there, what takes long, and what can be changed.
#include <gmock/gmock.h>

#include "commands/command_table.h"
#include "node/reporting/stats/slow_log.h"
#include "node/tests/test_client.h"

namespace kvorum::node {
namespace {

using testing::HasSubstr;
using testing::MatchesRegex;
using testing::Not;
using testing::StartsWith;

TEST(ClientKill, EndsThoseThatFit) {
  TestCluster cluster(3);
  cluster.wait_leader();
  TestClient self(cluster, 1), other(cluster, 1);
  const auto closed = [&](const TestClient& client) {
    return cluster.node(1).connections->closed.contains(client.conn());
  };
  const auto id = std::to_string(other.conn().value());
  for (const std::string line :
       {"CLIENT KILL ID 0", "CLIENT KILL ID x", "CLIENT KILL TYPE foo", "CLIENT KILL USER nobody",
        "CLIENT KILL ADDR", "CLIENT KILL FOO 1", "CLIENT KILL ID 1 SKIPME x", "CLIENT KILL 1:1"}) {
    EXPECT_THAT(self.ask(line), StartsWith("-ERR")) << line;
  }
  EXPECT_EQ(self.ask("CLIENT KILL ID 999"), "0");
  EXPECT_EQ(self.ask("CLIENT KILL TYPE replica"), "0");
  EXPECT_EQ(self.ask("CLIENT KILL USER default ID " + std::to_string(self.conn().value())), "0");
  EXPECT_FALSE(closed(other));
  EXPECT_EQ(self.ask("CLIENT KILL TYPE normal ID " + id), "1");
  EXPECT_TRUE(closed(other));
  EXPECT_FALSE(closed(self));
  EXPECT_EQ(self.ask("CLIENT KILL SKIPME no ID " + std::to_string(self.conn().value())), "1");
  EXPECT_TRUE(closed(self));
}

TEST(ClientFilters, SelectConnectionsInListAndKill) {
  TestCluster cluster(3);
  cluster.wait_leader();
  TestClient old(cluster, 1);
  ASSERT_EQ(old.ask("CLIENT SETNAME old"), "OK");
  ASSERT_EQ(old.ask("CLIENT CAPA unknown redirect"), "OK");
  cluster.run_for(3s);
  TestClient self(cluster, 1);
  ASSERT_EQ(self.ask("CLIENT SETNAME self"), "OK");
  for (const std::string filter : {"NAME old", "NOT-NAME self DB 1", "MAXAGE 2", "IDLE 2", "CAPA r",
                                   "SKIPME yes FLAGS N NOT-TYPE pubsub"}) {
    const auto list = self.ask("CLIENT LIST " + filter);
    EXPECT_THAT(list, HasSubstr("name=old")) << filter;
    EXPECT_THAT(list, Not(HasSubstr("name=self"))) << filter;
  }
  for (const std::string filter : {"MAXAGE 0", "IDLE x", "NOT-IDLE 1", "FLAGS ?", "DB -1"}) {
    EXPECT_THAT(self.ask("CLIENT KILL " + filter), StartsWith("-ERR")) << filter;
  }
  EXPECT_EQ(self.ask("CLIENT KILL MAXAGE 1000"), "0");
  EXPECT_EQ(self.ask("CLIENT KILL NAME old MAXAGE 2"), "1");
}

TEST(ConfigGet, DatabasesIncludesAChosenNumber) {
  TestCluster cluster(3);
  cluster.wait_leader();
  TestClient client(cluster, 1);
  ASSERT_EQ(client.ask("KV.KEYSPACE CREATE shop id=30"), "OK");
  EXPECT_EQ(client.ask("CONFIG GET databases"), R"(["databases" "31"])");
}

TEST(ConfigSet, ChangesAllOrNothing) {
  TestCluster cluster(3);
  cluster.wait_leader();
  TestClient client(cluster, 1);
  EXPECT_EQ(client.ask("CONFIG SET slowlog-max-len 5 slowlog-log-slower-than -1"), "OK");
  EXPECT_EQ(client.ask("CONFIG SET slowlog-max-len 6 maxclients 100"),
            "-ERR CONFIG SET failed (possibly related to argument 'maxclients') - can't set "
            "immutable config");
  EXPECT_THAT(client.ask("CONFIG SET slowlog-max-len 6 slowlog-log-slower-than -2"),
              HasSubstr("argument must be between -1 and"));
  EXPECT_THAT(client.ask("CONFIG SET slowlog-max-len 6 requirepass secret"),
              HasSubstr("use ACL SETUSER default resetpass >PASSWORD"));
  EXPECT_THAT(client.ask("CONFIG SET slowlog-max-len x"), HasSubstr("couldn't be parsed"));
  EXPECT_EQ(client.ask("CONFIG GET slowlog*"),
            "[\"slowlog-log-slower-than\" \"-1\" \"slowlog-max-len\" \"5\"]");
  EXPECT_EQ(client.ask("CONFIG SET slowlog-log-slower-than 10ms"), "OK");
  EXPECT_EQ(client.ask("CONFIG GET slowlog-log*"), "[\"slowlog-log-slower-than\" \"10000\"]");
  EXPECT_THAT(client.ask("CONFIG SET latency-monitor-threshold 500us"),
              HasSubstr("argument '500us' is not a multiple of 1ms"));
  EXPECT_THAT(client.ask("CONFIG SET slowlog-max-len 5s"), HasSubstr("couldn't be parsed"));
}

TEST(RequestsThatTookLong, AreToldByTheNode) {
  TestCluster cluster(3);
  cluster.wait_leader();
  TestClient client(cluster, 1, "main");
  EXPECT_EQ(client.ask("CONFIG SET slowlog-log-slower-than 0 latency-monitor-threshold 1"), "OK");
  EXPECT_EQ(client.ask("SET key-of-more-than-32-characters-in-all value"), "OK");
  EXPECT_THAT(
      client.ask("SLOWLOG GET 1"),
      MatchesRegex(".*\\[\"SET\" \"key-of-more-than-32-characters-i... \\(5 more bytes\\)\" "
                   "\"... \\(1 more arguments\\)\"\\] .*"));
  cluster.run_for(1ms);  // replies are recorded at the end of their event-loop iteration
  EXPECT_EQ(client.ask("SLOWLOG RESET"), "OK");
  EXPECT_EQ(client.ask("AUTH default secret"), "OK");
  EXPECT_EQ(client.ask("ECHO secret"), "\"secret\"");
  EXPECT_EQ(client.ask("CLIENT ID").find('-'), std::string::npos);
  cluster.run_for(1ms);
  EXPECT_EQ(client.ask("SLOWLOG LEN"), "4");
  const auto logged = client.ask("SLOWLOG GET -1");
  EXPECT_THAT(logged, Not(HasSubstr("secret")));
  EXPECT_THAT(logged, HasSubstr(R"(["CLIENT" "ID"])"));
  EXPECT_THAT(client.ask("LATENCY HISTOGRAM client"), StartsWith(R"(["client|id" ["calls" 1 )"));
  EXPECT_THAT(client.ask("LATENCY HISTOGRAM CONFIG|SET"), StartsWith(R"(["config|set" [)"));
  EXPECT_THAT(client.ask("LATENCY HISTOGRAM set get"), StartsWith("[\"set\" [\"calls\" 1 "));
}

TEST(SlowLog, ShowsTheArgumentsOfDataCommandsUpToTheLimitsOfRedis) {
  TestCluster cluster(1);
  cluster.wait_leader();
  TestClient client(cluster, 1, "main");
  EXPECT_EQ(client.ask("CONFIG SET slowlog-log-slower-than 0"), "OK");
  const auto logged = [&](const std::string& line) {
    client.ask(line);
    cluster.run_for(1ms);
    return client.ask("SLOWLOG GET 1");
  };
  EXPECT_THAT(logged("hset h f v"), HasSubstr(R"(["hset" "h" "f" "v"])"));
  const std::string kept(128, 'x');
  EXPECT_THAT(logged("SADD s " + kept + "y"), HasSubstr('"' + kept + "... (1 more bytes)\"]"));
  std::string line = "SADD s";
  for (int i = 3; i <= 32; ++i) {
    line += " " + std::to_string(i);
  }
  EXPECT_THAT(logged(line), HasSubstr(R"("31" "32"])"));
  EXPECT_THAT(logged(line + " 33"), HasSubstr("\"31\" \"... (2 more arguments)\"]"));
}

std::string ask(SlowLog& log, const std::string& line) {
  TextConnections connections;
  const auto parts = words(line);
  const std::vector<ByteView> args(parts.begin(), parts.end());
  log.answer(args, connections.reply(ConnId(1)));
  return connections.replies[ConnId(1)].back();
}

TEST(SlowLog, KeepsTheNewestAndTheLongest) {
  SlowLog log;
  log.settings = {1000, 2, 5};
  const ByteView args[] = {"GET", "a"};
  const Brief get(*find_command("get"), args);
  const auto answer = [&](int second, Duration taken) {
    const Instant arrived{std::chrono::seconds(second)};
    log.answered(get, arrived, ConnId(7));
    log.end_turn(arrived + taken, {arrived, WallMs(second * 1000)},
                 [](ConnId) { return SlowLog::Client{"1.2.3.4:5", "me"}; });
  };
  answer(1, Duration(999'000));
  EXPECT_EQ(ask(log, "SLOWLOG LEN"), "0");
  answer(2, 1ms);
  answer(3, 20ms);
  answer(3, 10ms);
  EXPECT_EQ(ask(log, "SLOWLOG GET"),
            "[[2 3 10000 [\"GET\" \"a\"] \"1.2.3.4:5\" \"me\"] "
            "[1 3 20000 [\"GET\" \"a\"] \"1.2.3.4:5\" \"me\"]]");
  answer(4, 5ms);
  EXPECT_EQ(ask(log, "LATENCY LATEST"), "[[\"command\" 4 5 20]]");
  EXPECT_EQ(ask(log, "LATENCY HISTORY command"), "[[3 20] [4 5]]");
  EXPECT_EQ(ask(log, "LATENCY HISTORY fork"), "[]");
  EXPECT_EQ(ask(log, "LATENCY HISTOGRAM"),
            "[\"get\" [\"calls\" 5 \"histogram_usec\" [1024 2 8192 3 16384 4 32768 5]]]");
  EXPECT_THAT(ask(log, "LATENCY DOCTOR"), HasSubstr("the longest took 20 ms"));
  EXPECT_EQ(ask(log, "LATENCY RESET fork"), "0");
  EXPECT_EQ(ask(log, "LATENCY RESET"), "1");
  EXPECT_EQ(ask(log, "LATENCY LATEST"), "[]");
  for (const std::string line : {"SLOWLOG GET x", "SLOWLOG GET -2", "SLOWLOG LEN 1", "SLOWLOG FOO",
                                 "LATENCY HISTORY", "LATENCY FOO"}) {
    EXPECT_THAT(ask(log, line), StartsWith("-ERR")) << line;
  }
}

}  // namespace
}  // namespace kvorum::node
