// The time and memory limits of scripts, and the requests that wait behind a long one. Times are
// simulated.
#include <gmock/gmock.h>

#include "node/tests/test_cluster.h"
#include "raft/raft.h"

namespace kvorum::node::script_limits_test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;
using Line = std::vector<std::string>;

constexpr Duration kRequestTimeout = 2s;  // so the default limit is 1600 ms
constexpr Duration kTotalTimeout = 16s;
// Takes about 6 s.
constexpr const char* kLongWriter =
    "for i = 1, 20000 do redis.call('INCR', 'n') for j = 1, 1000 do end end return 'done'";
constexpr const char* kEndlessWriter =
    "while true do redis.call('INCR', 'n') for j = 1, 1000 do end end";

class ScriptLimits : public testing::Test {
 protected:
  void start() {
    for (const std::uint32_t id : {1, 2, 3}) {
      cluster_.crash(id);
      cluster_.start(id);
    }
    for (const std::uint32_t id : {1, 2, 3}) {
      ASSERT_TRUE(cluster_.run_until([&] {
        return status_word(cluster_.ask(id, "KV.STATUS"), "cluster-version") ==
               std::to_string(kNewestVersion);
      }));
    }
    cluster_.wait_leader();
    cluster_.run_for(2s);
    leader_ = cluster_.wait_leader();
    follower_ = leader_ % 3 + 1;
    other_ = follower_ % 3 + 1;
  }

  struct Sent {
    std::uint32_t node;
    ConnId conn;
    std::size_t count;
  };
  Sent send(std::uint32_t node, const std::vector<Line>& lines) {
    const auto conn = cluster_.connect(node);
    for (const auto& line : lines) {
      cluster_.send(node, conn, line);
    }
    return {node, conn, lines.size()};
  }
  Line await(const Sent& sent) {
    cluster_.run_until([&] { return cluster_.replies(sent.node, sent.conn).size() == sent.count; });
    auto replies = cluster_.replies(sent.node, sent.conn);
    replies.resize(sent.count, "no reply");
    return replies;
  }
  Sent send_script(const std::string& script) { return send(follower_, {{"EVAL", script, "0"}}); }
  // Also sets `took_`.
  std::string eval(const std::string& script) {
    const auto before = cluster_.now().mono;
    auto reply = await(send_script(script))[0];
    took_ = cluster_.now().mono - before;
    return reply;
  }
  std::string ask(const std::string& line) { return cluster_.ask(other_, line); }

  TestCluster cluster_{3, 1, [](Options& options) {
                         options.work_slice = std::chrono::microseconds(2);
                         options.request_timeout = kRequestTimeout;
                         options.min_default_script_timeout = 0s;
                         options.script_total_timeout = kTotalTimeout;
                         options.kv.max_value_bytes = std::size_t{256} << 10;
                         options.kv.command_memory_bytes = std::size_t{2} << 20;
                       }};
  std::uint32_t leader_ = 0;
  std::uint32_t follower_ = 0;
  std::uint32_t other_ = 0;
  Duration took_{};
};

TEST_F(ScriptLimits, AScriptThatChangesKeysOutlastsTheRequestTimeout) {
  start();
  EXPECT_EQ(eval(kLongWriter), "\"done\"");
  EXPECT_GT(took_, 2 * kRequestTimeout);
  EXPECT_EQ(ask("GET n"), "\"20000\"");
}

TEST_F(ScriptLimits, RequestsBehindItWaitAndHealthChecksDoNot) {
  start();
  ASSERT_EQ(ask("RPUSH list a b"), "2");
  const auto script = send_script(kLongWriter);
  cluster_.run_for(20ms);
  const auto write = send(other_, {words("INCR n"), words("DBSIZE")});
  const auto read = send(leader_, {words("EXISTS n")});
  const auto watch = send(leader_, {words("WATCH w"), {"MULTI"}, words("SET w 1"), {"EXEC"}});
  const auto pop = send(other_, {words("BLPOP list 0")});
  const auto pop_at_leader = send(leader_, {words("BLPOP list 0")});
  const auto load = send(other_, {words("SCRIPT LOAD return(1)")});
  cluster_.run_for(kRequestTimeout * 3 / 2);
  EXPECT_EQ(cluster_.ask(leader_, "PING"), "PONG");
  EXPECT_EQ(ask("GET n"), "nil");
  EXPECT_THAT(cluster_.replies(script.node, script.conn), testing::IsEmpty());
  EXPECT_THAT(await(write), ElementsAre("20001", testing::Not(StartsWith("-"))));
  EXPECT_THAT(await(read)[0], testing::AnyOf("0", "1"));
  EXPECT_EQ(await(watch).back(), "[OK]");
  EXPECT_THAT(await(pop)[0], HasSubstr("\"list\""));
  EXPECT_THAT(await(pop_at_leader)[0], HasSubstr("\"list\""));
  EXPECT_THAT(await(load)[0], StartsWith("\""));
  EXPECT_EQ(cluster_.leader(), leader_);
}

TEST_F(ScriptLimits, ItRunsAgainAfterAFailover) {
  start();
  const auto script = send_script(kLongWriter);
  cluster_.run_for(kRequestTimeout * 3 / 2);
  cluster_.crash(leader_);
  EXPECT_EQ(await(script)[0], "\"done\"");
  EXPECT_EQ(ask("GET n"), "\"20000\"");
}

TEST_F(ScriptLimits, ItsClientTimesOutWhenTheReportsStop) {
  start();
  const auto script = send_script(kLongWriter);
  cluster_.run_for(kRequestTimeout * 3 / 2);
  cluster_.isolate(follower_);
  const auto isolated = cluster_.now().mono;
  EXPECT_THAT(await(script)[0], StartsWith("-UNKNOWN"));
  EXPECT_LT(cluster_.now().mono - isolated, kRequestTimeout * 3 / 2);
}

TEST_F(ScriptLimits, ALoopThatChangesNothingEndsAtTheDefaultLimit) {
  start();
  for (const auto* body : {"", "redis.call('DEL', 'absent') for j = 1, 1000 do end"}) {
    EXPECT_THAT(eval(fmt::format("while true do {} end", body)),
                AllOf(HasSubstr("more than 1600 ms (script_timeout_ms)"),
                      HasSubstr("CONFIG SET script_timeout_ms")));
    EXPECT_LT(took_, kRequestTimeout);
  }
  EXPECT_THAT(eval("for j = 1, 1e6 do end redis.call('SET', 'k', 1) while true do end"),
              HasSubstr("1600 ms without changing a key"));
  EXPECT_EQ(ask("DBSIZE"), "0");
}

TEST(DefaultTimeouts, AScriptEndsAtItsOwnLimitAndAWriteBeforeClientsRetry) {
  constexpr Duration kClientTimeout = 5s;  // of redis-py 8
  TestCluster cluster(3, 1, [](Options& options) {
    options.work_slice = std::chrono::microseconds(2);
    options.request_timeout = Options().request_timeout;
  });
  cluster.wait_leader();
  cluster.run_for(2s);
  const auto leader = cluster.wait_leader();
  const auto follower = leader % 3 + 1;
  const auto ask = [&](const Line& line) {
    const auto conn = cluster.connect(follower);
    cluster.send(follower, conn, line);
    cluster.run_for(kClientTimeout - 500ms);
    return cluster.replies(follower, conn);
  };
  EXPECT_THAT(ask({"EVAL", "while true do end", "0"}),
              testing::ElementsAre(HasSubstr("more than 4000 ms (script_timeout_ms)")));
  cluster.deaf = {{NodeId(follower), PartitionId(1)}};
  EXPECT_THAT(ask({"INCR", "n"}), testing::ElementsAre(StartsWith("-UNKNOWN")));
}

TEST_F(ScriptLimits, OneLongCallBeforeTheFirstChangeDoesNotCount) {
  start();
  ASSERT_EQ(ask("CONFIG SET command_memory_bytes 64mb"), "OK");
  for (int first = 0; first < 100'000; first += 1000) {
    std::string add = "SADD s";
    for (int i = first; i < first + 1000; ++i) {
      add += ' ' + std::to_string(i);
    }
    ASSERT_EQ(ask(add), "1000");
  }
  EXPECT_EQ(eval("return redis.call('SET', 'k', #redis.call('SORT', 's'))"), "OK");
  EXPECT_GT(took_, kRequestTimeout);
  EXPECT_EQ(ask("GET k"), "\"100000\"");
}

TEST_F(ScriptLimits, AnEndlessLoopThatWritesEndsAtTheTotal) {
  start();
  ASSERT_EQ(ask("CONFIG SET script_total_timeout_ms 4s"), "OK");
  EXPECT_THAT(eval(kEndlessWriter), AllOf(HasSubstr("more than 4000 ms in total"),
                                          HasSubstr("CONFIG SET script_total_timeout_ms")));
  EXPECT_EQ(ask("DBSIZE"), "0");
}

TEST_F(ScriptLimits, AnExplicitTimeoutIsAHardLimit) {
  start();
  ASSERT_EQ(ask("CONFIG SET script_timeout_ms 1600"), "OK");
  EXPECT_THAT(eval(kLongWriter), HasSubstr("more than 1600 ms (script_timeout_ms)"));
  ASSERT_EQ(ask("CONFIG SET script_timeout_ms 5000"), "OK");
  EXPECT_THAT(eval("while true do end"), HasSubstr("more than 5000 ms (script_timeout_ms)"));
  ASSERT_EQ(ask("CONFIG SET script_timeout_ms default"), "OK");
  EXPECT_EQ(ask("CONFIG GET script_timeout_ms"), R"(["script_timeout_ms" "1600"])");
  EXPECT_EQ(eval(kLongWriter), "\"done\"");
}

TEST_F(ScriptLimits, RaisedMemoryLimitsApplyAtOnceAndSurviveRestarts) {
  start();
  const std::string writes =
      "local v = ('x'):rep(1e5) for i = 1, 30 do redis.call('SET', i, v) end";
  const std::string holds =
      "local t = {} for i = 1, 30 do t[i] = i .. ('x'):rep(1e5) end return #t";
  EXPECT_THAT(eval(writes), HasSubstr("CONFIG SET command_memory_bytes"));
  EXPECT_THAT(eval(holds), HasSubstr("CONFIG SET command_memory_bytes"));
  EXPECT_EQ(ask("DBSIZE"), "0");
  ASSERT_EQ(ask("CONFIG SET command_memory_bytes 16mb script_memory_bytes 1mb"), "OK");
  EXPECT_EQ(eval(writes), "nil");
  EXPECT_THAT(eval(holds), HasSubstr("CONFIG SET script_memory_bytes"));
  ASSERT_EQ(ask("CONFIG SET script_memory_bytes default"), "OK");
  start();
  EXPECT_EQ(eval(holds), "30");
  EXPECT_EQ(ask("CONFIG GET *_memory_bytes"),
            R"(["script_memory_bytes" "16777216" "command_memory_bytes" "16777216"])");
}

TEST_F(ScriptLimits, BadValuesChangeNothing) {
  start();
  const auto before = ask("CONFIG GET script* command*");
  for (const auto* bad : {"script_timeout_ms 0", "script_total_timeout_ms soon",
                          "script_memory_bytes 1000", "command_memory_bytes 0"}) {
    EXPECT_THAT(ask(fmt::format("CONFIG SET script_total_timeout_ms 9000 {}", bad)),
                StartsWith("-ERR CONFIG SET failed"));
  }
  EXPECT_EQ(ask("CONFIG GET script* command*"), before);
}

TEST_F(ScriptLimits, TheLogOmitsTheAbsentKeysOfADeletion) {
  start();
  ASSERT_EQ(ask("MSET a 1 b 2"), "OK");
  EXPECT_EQ(
      eval("return {redis.call('DEL', 'missing', 'a', 'a', 'b'), redis.call('DEL', 'x', 'y')}"),
      "[2 0]");
  EXPECT_EQ(ask("DBSIZE"), "0");
  ASSERT_EQ(ask("SET a 1"), "OK");
  EXPECT_EQ(eval("return redis.call('DEL', 'a', ('m'):rep(8))"), "1");
  const PartitionId id(1);
  const auto last = cluster_.node(leader_).node->group(id)->last_index();
  const auto entries = cluster_.node(leader_).store->read_log(id, last, last, SIZE_MAX);
  EXPECT_THAT(*entries.value().at(0).payload,
              AllOf(HasSubstr("rep(8)"), testing::Not(HasSubstr("mmmmmmmm"))));
}

}  // namespace
}  // namespace kvorum::node::script_limits_test
