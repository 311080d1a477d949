// Scripts that the leader evaluates, and work that yields.
#include <gmock/gmock.h>

#include "base/sha1.h"
#include "kv/machine/machine.h"
#include "node/tests/test_cluster.h"
#include "raft/raft.h"

namespace kvorum::node::evaluation_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using Line = std::vector<std::string>;

constexpr const char* kEndless = "redis.call('SET', 'k', 'uncommitted') while true do end";
constexpr const char* kSlowIncrement =
    "local n = redis.call('INCR', 'n') for i = 1, 500000 do end return n";

class Evaluation : public testing::Test {
 protected:
  explicit Evaluation(std::size_t memory_budget = 0)
      : cluster_(3, 1, [memory_budget](Options& options) {
          options.databases = 2;
          options.work_slice = std::chrono::microseconds(20);
          options.script_timeout = 1s;
          options.kv.command_memory_bytes = std::size_t{16} << 20;
          options.memory_budget = memory_budget;
          options.checkpoint_interval = 50ms;
        }) {
    cluster_.wait_leader();
    cluster_.run_for(2s);
    leader_ = cluster_.wait_leader();
    follower_ = leader_ % 3 + 1;
  }

  void TearDown() override {
    cluster_.run_for(1s);
    for (std::uint32_t id = 1; id <= 3; ++id) {
      EXPECT_THAT(cluster_.node(id).notes, Not(HasSubstr("ALARM")));
      if (cluster_.node(id).node != nullptr) {
        EXPECT_EQ(machine(id).state_digest(), machine(follower_).state_digest());
      }
    }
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
  Line ask(const std::vector<Line>& lines) { return await(send(follower_, lines)); }
  std::string ask(const std::string& line) { return cluster_.ask(follower_, line); }
  std::string eval(const std::string& script) {
    return await(send(follower_, {{"EVAL", script, "0"}}))[0];
  }
  const kv::Machine& machine(std::uint32_t node) {
    return *cluster_.node(node).node->machine(PartitionId(1));
  }
  Term term() { return cluster_.node(follower_).node->group(PartitionId(1))->term(); }
  bool await_lock(std::uint32_t node) {
    return cluster_.run_until([&] { return machine(node).is_locked(); });
  }

  TestCluster cluster_;
  std::uint32_t leader_ = 0;
  std::uint32_t follower_ = 0;
};

TEST_F(Evaluation, OnlyTheLeaderRunsAScript) {
  EXPECT_EQ(eval("redis.log(redis.LOG_WARNING, 'ran') return redis.call('SET', 'k', tostring({}))"),
            "OK");
  EXPECT_THAT(cluster_.node(leader_).notes, HasSubstr("script: ran"));
  EXPECT_THAT(cluster_.node(follower_).notes, Not(HasSubstr("script: ran")));
}

TEST_F(Evaluation, APipelineKeepsItsOrderInOneEntry) {
  const std::string script = "return redis.call('INCRBY', 'n', 10)";
  const auto before = machine(follower_).applied();
  EXPECT_THAT(ask({{"SET", "n", "1"},
                   {"EVAL", script, "0"},
                   {"EVAL_RO", "return redis.call('GET', 'n')", "0"},
                   {"INCR", "n"},
                   {"EVALSHA", sha1_hex(script), "0"},
                   {"GET", "n"},
                   {"INCRBYFLOAT", "n", "0.5"},
                   {"DEL", "n"}}),
              ElementsAre("OK", "11", "\"11\"", "12", "22", "\"22\"", "\"22.5\"", "1"));
  EXPECT_EQ(machine(follower_).applied(), before.next());
}

TEST_F(Evaluation, ABacklogTakesFewerCommitsIfTheMajorityIsDistant) {
  const auto entries_for_backlog = [&] {
    const Line script{"EVAL", "for i = 1, 20000 do end return redis.call('INCR', 'n')", "0"};
    ask("DEL n");
    cluster_.run_for(1s);
    const auto before = machine(leader_).applied();
    EXPECT_EQ(await(send(leader_, std::vector(200, script))).back(), "200");
    return machine(leader_).applied().value() - before.value();
  };
  const auto near = entries_for_backlog();
  for (std::uint32_t from = 1; from <= 3; ++from) {
    for (std::uint32_t to = 1; to <= 3; ++to) {
      cluster_.delays[{NodeId(from), NodeId(to)}] = 35ms;
    }
  }
  EXPECT_GE(near, 9U);
  EXPECT_LT(entries_for_backlog(), near / 2);
}

TEST_F(Evaluation, AScriptSeesTheFlushBeforeIt) {
  const Line count{"EVAL", "redis.call('SET', 'b', 1) return redis.call('DBSIZE')", "0"};
  EXPECT_THAT(ask({{"SET", "a", "1"}, count, {"FLUSHDB"}, count}),
              ElementsAre("OK", "2", "OK", "1"));
  EXPECT_EQ(ask({{"SET", "a", "1"}, {"MULTI"}, count, {"FLUSHDB"}, count, {"EXEC"}}).back(),
            "[2 OK 1]");
}

TEST_F(Evaluation, ReadsWaitForALongScriptWhileOtherDatabasesGoOn) {
  const auto first_term = term();
  const auto script = send(follower_, {{"EVAL", kEndless, "0"}});
  ASSERT_TRUE(await_lock(leader_));
  const auto read = send(leader_, {{"KV.AT", "prefix", "GET", "k"}});
  EXPECT_EQ(await(send(leader_, {{"SELECT", "1"}, {"INCR", "n"}})).back(), "1");
  EXPECT_TRUE(machine(leader_).is_locked());
  EXPECT_EQ(machine(leader_).size(), 0U);
  EXPECT_THAT(await(script)[0], HasSubstr("script_timeout_ms"));
  EXPECT_EQ(await(read)[0], "nil");
  EXPECT_EQ(term(), first_term);
}

TEST_F(Evaluation, ScriptKillReachesTheLeaderAndUndoesTheScript) {
  EXPECT_THAT(ask("SCRIPT KILL"), HasSubstr("NOTBUSY"));
  const auto script = send(follower_, {{"EVAL", kEndless, "0"}, {"INCR", "n"}});
  cluster_.run_for(150ms);
  EXPECT_EQ(ask("SCRIPT KILL"), "OK");
  EXPECT_THAT(await(script), ElementsAre(HasSubstr("killed by user"), "1"));
  EXPECT_EQ(ask("EXISTS k"), "0");
}

TEST_F(Evaluation, OneFailoverIsInvisible) {
  const auto script = send(follower_, {{"EVAL", kSlowIncrement, "0"}});
  ASSERT_TRUE(await_lock(leader_));
  cluster_.crash(leader_);
  EXPECT_EQ(await(script)[0], "1");
  EXPECT_EQ(ask("GET n"), "\"1\"");
}

TEST_F(Evaluation, ADeposedLeaderDiscardsItsWork) {
  const auto script = send(leader_, {{"EVAL", kSlowIncrement, "0"}});
  ASSERT_TRUE(await_lock(leader_));
  cluster_.isolate(leader_);
  EXPECT_EQ(ask("SET n 10"), "OK");
  cluster_.heal();
  EXPECT_EQ(await(script)[0], "11");
}

TEST_F(Evaluation, ALongReplyBypassesTheLog) {
  const std::string script =
      "local t = {} for i = 1, 900 do t[i] = string.rep('x', 1000) end return t";
  for (const auto node : {leader_, follower_}) {
    const auto replies =
        await(send(node, {{"EVAL", script, "0"}, {"EVAL_RO", script, "0"}, {"DEL", "k"}}));
    EXPECT_EQ(std::count(replies[0].begin(), replies[0].end(), 'x'), 900'000);
    EXPECT_TRUE(replies[0] == replies[1]);
    EXPECT_EQ(replies[2], "0");
  }
  EXPECT_LT(
      cluster_.node(leader_).store->log_bytes(PartitionId(1), Index(1), machine(leader_).applied()),
      10'000U);
}

TEST_F(Evaluation, TheLongReplyOfAWriteWaitsForItsClientAndHoldsUpNobodyElse) {
  for (const auto* pop : {"LPOP l 20", "BLMPOP 0 1 l LEFT COUNT 20", "KV.RECEIPT LPOP l 20"}) {
    eval("for i = 1, 20 do redis.call('RPUSH', 'l', string.rep('x', 1e5)) end");
    const Sent sent{follower_, cluster_.connect(follower_), 3};
    auto& full = cluster_.node(follower_).connections->full;
    full.insert(sent.conn);
    for (const auto* line : {pop, "LLEN l", "SET k v"}) {
      cluster_.send(sent.node, sent.conn, words(line));
    }
    cluster_.run_for(8s);
    EXPECT_EQ(ask("LLEN l"), "0");
    EXPECT_THAT(cluster_.replies(sent.node, sent.conn), testing::IsEmpty()) << pop;
    full.erase(sent.conn);
    cluster_.node(follower_).node->room(sent.conn, cluster_.now());
    EXPECT_THAT(await(sent), ElementsAre(testing::SizeIs(testing::Gt(2'000'000)), "0", "OK"));
  }
}

TEST_F(Evaluation, LongRepliesKeepTheirOrderInAPipeline) {
  const Line script{"EVAL", "return {redis.call('INCR', 'n'), string.rep('x', 3e5), 'end'}", "0"};
  const auto is_long = testing::AllOf(HasSubstr("end"), testing::SizeIs(testing::Gt(300'000)));
  EXPECT_THAT(ask({script, words("GET n"), script, words("INCR n"), script, words("GET n")}),
              ElementsAre(is_long, "\"1\"", is_long, "3", is_long, "\"4\""));
}

TEST_F(Evaluation, AScriptThatWritesTooMuchChangesNothing) {
  EXPECT_THAT(eval("local v = string.rep('x', 1e6) for i = 1, 100 do redis.pcall('SET', i, v) end"),
              HasSubstr("bytes of memory"));
  EXPECT_EQ(ask("DBSIZE"), "0");
}

TEST_F(Evaluation, ScanInAScriptHonoursCount) {
  eval("for i = 1, 5000 do redis.call('SET', i, 1) end");
  EXPECT_EQ(eval("return #redis.call('SCAN', 0, 'COUNT', 100)[2] < 120"), "1");
  EXPECT_EQ(eval("return #redis.call('SCAN', 0, 'COUNT', 9999)[2]"), "5000");
  EXPECT_EQ(eval("return #redis.call('SCAN', 0)[2]"), "5000");
}

TEST_F(Evaluation, LongWritesReadsAndExpiryYield) {
  eval("for i = 1, 2000 do redis.call('SADD', 's', i) redis.call('SET', i, 1, 'PX', 3000) end");
  for (const auto* line :
       {"SUNIONSTORE d s", "ZUNIONSTORE z 1 s", "SORT s STORE l", "SINTERCARD 2 s d"}) {
    cluster_.run_for(200ms);
    const auto sent = send(follower_, {words(line)});
    ASSERT_TRUE(await_lock(follower_));
    EXPECT_TRUE(cluster_.replies(sent.node, sent.conn).empty()) << line;
    EXPECT_EQ(await(sent)[0], "2000");
  }
  ASSERT_TRUE(cluster_.run_until([&] { return machine(follower_).expired() > 0; }));
  EXPECT_LT(machine(follower_).expired(), 100U);
  EXPECT_EQ(ask("DBSIZE"), "4");
}

TEST_F(Evaluation, GeoScoresTravelAsValues) {
  ask("GEOADD g 13.4 52.5 a 2.35 48.85 b");
  EXPECT_EQ(ask("GEOSEARCHSTORE d g FROMLONLAT 0 0 BYRADIUS 9999 km STOREDIST"), "2");
  const auto last = machine(leader_).applied();
  const auto entries = cluster_.node(leader_).store->read_log(PartitionId(1), last, last, SIZE_MAX);
  EXPECT_THAT(*entries.value().at(0).payload, Not(HasSubstr("STOREDIST")));
}

TEST_F(Evaluation, AWriteThatTimesOutBehindLongScriptsNamesThem) {
  send(leader_, std::vector<Line>(8, {"EVAL", kEndless, "0"}));
  ASSERT_TRUE(await_lock(leader_));
  EXPECT_THAT(await(send(leader_, {{"SET", "other", "v"}}))[0], HasSubstr("busy with a long"));
  cluster_.run_for(5s);
}

class ColdEvaluation : public Evaluation {
 protected:
  ColdEvaluation() : Evaluation(1) {}
};

TEST_F(ColdEvaluation, AScriptRunsOnceHoweverManyColdValuesItReads) {
  eval("for i = 1, 300 do redis.call('SET', i, string.rep('x', 200)) end");
  ASSERT_TRUE(cluster_.run_until([&] { return machine(leader_).cold() == 300; }));
  EXPECT_EQ(eval("redis.log(redis.LOG_WARNING, 'ran') local n = 0 "
                 "for i = 1, 300 do n = n + redis.call('APPEND', i, 'y') end return n"),
            "60300");
  const auto& log = cluster_.node(leader_).notes;
  EXPECT_EQ(log.find("script: ran"), log.rfind("script: ran"));
}

class ColdStream : public ColdEvaluation {
 protected:
  static constexpr std::size_t kEntries = 30;

  ColdStream() {
    ask("XGROUP CREATE s g 0 MKSTREAM");
    for (std::size_t i = 0; i < kEntries; ++i) {
      ask({{"XADD", "s", "*", "f", std::string(1 << 19, 'x')}});
    }
    EXPECT_TRUE(cluster_.run_until([&] { return machine(follower_).cold() == kEntries; }));
    disk().fetches_held = true;
  }
  TestNode& disk() { return cluster_.node(follower_); }

  // Lets the disk answer one job every `pause`. Returns how many keys each job had.
  std::vector<std::size_t> serve_slowly(const Sent& sent, Duration pause) {
    std::vector<std::size_t> parts;
    while (cluster_.replies(sent.node, sent.conn).empty() && parts.size() < 100) {
      cluster_.run_for(pause);
      std::vector<DiskDone> done;
      disk().fetcher->run(std::exchange(disk().fetches, {}), done);
      for (auto& one : done) {
        if (const auto& job = std::get<FetchDone>(one).job; job.id == 0) {
          parts.push_back(job.keys.size());
        }
        disk().node->step(std::move(one), cluster_.now());
      }
    }
    disk().fetches_held = false;
    return parts;
  }
};

TEST_F(ColdStream, ALongFetchIsDividedAndReadsEachChunkOnce) {
  const auto sent = send(follower_, {words("XREADGROUP GROUP g c STREAMS s >")});
  EXPECT_THAT(serve_slowly(sent, 100ms), ElementsAre(8, 8, 8, 6));
  EXPECT_GT(await(sent)[0].size(), kEntries << 19);
}

TEST_F(ColdStream, ACommittedWriteOutlastsTheTimeoutWhileItsDataArrives) {
  const auto start = cluster_.now().mono;
  const auto sent = send(follower_, {words("XREADGROUP GROUP g c STREAMS s >"), words("INCR n")});
  serve_slowly(sent, 1450ms);
  EXPECT_GT(cluster_.now().mono - start, Options().request_timeout);
  const auto replies = await(sent);
  EXPECT_GT(replies[0].size(), kEntries << 19) << replies[0];
  EXPECT_EQ(replies[1], "1");
}

TEST_F(ColdStream, ABlockingPopOutlastsItToo) {
  const auto sent = send(follower_, {words("XREADGROUP GROUP g c BLOCK 0 STREAMS s >")});
  serve_slowly(sent, 1450ms);
  EXPECT_GT(await(sent)[0].size(), kEntries << 19);
}

TEST_F(ColdStream, ARunningReadOutlastsItToo) {
  const auto sent = send(follower_, {words("XRANGE s - +")});
  EXPECT_THAT(serve_slowly(sent, 1450ms), ElementsAre(8, 8, 8, 6));
  EXPECT_GT(await(sent)[0].size(), kEntries << 19);
}

TEST_F(ColdStream, RequestsTimeOutIfTheDiskDoesNotAnswer) {
  EXPECT_THAT(ask("XRANGE s - +"), HasSubstr("TIMEOUT"));
  // A write with a large reply waits for the lock before it is proposed.
  EXPECT_THAT(ask("XREADGROUP GROUP g c STREAMS s >"), HasSubstr("nothing was done"));
  EXPECT_THAT(ask("XDEL s 1"), HasSubstr("UNKNOWN"));
  disk().fetches_held = false;
}

}  // namespace
}  // namespace kvorum::node::evaluation_test
