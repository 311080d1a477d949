// Scripts and transactions that span a series of log entries.
#include <gmock/gmock.h>

#include "kv/machine/machine.h"
#include "node/tests/test_cluster.h"
#include "raft/raft.h"

namespace kvorum::node::large_writes_test {
namespace {

using testing::HasSubstr;
using testing::Not;
using Line = std::vector<std::string>;

constexpr PartitionId kData{1};
constexpr int kJobs = 300;  // about 100 parts

// Both push kJobs elements, and end with the reply "done".
std::vector<Line> script() {
  return {{"EVAL",
           "for i = 1, ARGV[1] do redis.call('RPUSH', 'l', string.rep('x', 300)) end return 'done'",
           "0", std::to_string(kJobs)}};
}
std::vector<Line> transaction() {
  std::vector<Line> lines(kJobs, {"RPUSH", "l", std::string(300, 'x')});
  lines.insert(lines.begin(), {"MULTI"});
  lines.insert(lines.end(), {{"ECHO", "done"}, {"EXEC"}});
  return lines;
}

class LargeWrites : public testing::TestWithParam<bool> {
 protected:
  LargeWrites()
      : cluster_(3, 1, [](Options& options) {
          options.series_part_bytes = 1000;
          options.work_slice = std::chrono::microseconds(20);
          options.checkpoint_interval = 20ms;
          options.log_keep_bytes = 1;
          options.kv.command_memory_bytes = std::size_t{16} << 20;
        }) {}

  void SetUp() override { settle(); }
  void TearDown() override {
    cluster_.run_for(2s);
    for (std::uint32_t id = 1; id <= 3; ++id) {
      EXPECT_THAT(cluster_.node(id).notes, Not(HasSubstr("ALARM")));
      if (cluster_.node(id).node != nullptr) {
        EXPECT_EQ(machine(id).state_digest(), machine(origin_).state_digest());
      }
    }
  }
  void settle() {
    cluster_.wait_leader();
    cluster_.run_for(2s);
    leader_ = cluster_.wait_leader();
    origin_ = leader_ % 3 + 1;
    other_ = origin_ % 3 + 1;
  }

  void send(const std::vector<Line>& lines) {
    conn_ = cluster_.connect(origin_);
    sent_ = lines.size();
    before_ = machine(origin_).applied();
    for (const auto& line : lines) {
      cluster_.send(origin_, conn_, line);
    }
  }
  void send() { send(GetParam() ? script() : transaction()); }
  // Returns when all nodes know that a fifth of the series is committed.
  void send_a_fifth() {
    send();
    ASSERT_TRUE(cluster_.run_until(
        [&] { return std::min(group(origin_).commit(), group(other_).commit()) > before_ + 20; }));
    ASSERT_LT(group(leader_).last_index(), before_ + 60);
  }
  std::string last_reply() {
    const auto& replies = cluster_.replies(origin_, conn_);
    return cluster_.run_until([&] { return replies.size() == sent_; }) ? replies.back() : "none";
  }
  void hold_disks(bool held) {
    for (std::uint32_t id = 1; id <= 3; ++id) {
      cluster_.node(id).disk_held = held;
    }
  }
  std::string length() { return cluster_.ask(origin_, "LLEN l"); }
  const kv::Machine& machine(std::uint32_t id) { return *cluster_.node(id).node->machine(kData); }
  const raft::Raft& group(std::uint32_t id) { return *cluster_.node(id).node->group(kData); }

  TestCluster cluster_;
  std::uint32_t leader_ = 0;
  std::uint32_t origin_ = 0;
  std::uint32_t other_ = 0;
  ConnId conn_;
  std::size_t sent_ = 0;
  Index before_;
};

INSTANTIATE_TEST_SUITE_P(ScriptOrTransaction, LargeWrites, testing::Bool());

TEST_P(LargeWrites, ReadsSeeNothingUntilTheLastPartAndLaterWritesWait) {
  send_a_fifth();
  hold_disks(true);
  const auto later = cluster_.connect(other_);
  cluster_.send(other_, later, words("RPUSH l later"));
  EXPECT_EQ(length(), "0");
  EXPECT_LE(machine(leader_).applied(), before_.next());
  hold_disks(false);
  EXPECT_THAT(last_reply(), HasSubstr("done"));
  cluster_.run_for(1s);
  EXPECT_THAT(cluster_.replies(other_, later), testing::ElementsAre("301"));
}

TEST_P(LargeWrites, ANewLeaderDiscardsTheSeriesAndTheRetryTakesEffectOnce) {
  send_a_fifth();
  cluster_.crash(leader_);
  EXPECT_THAT(last_reply(), HasSubstr("done"));
  EXPECT_EQ(length(), "300");
  cluster_.start(leader_);
}

TEST_P(LargeWrites, NothingRemainsIfAllNodesCrashInTheMiddle) {
  send_a_fifth();
  for (const auto id : {leader_, origin_, other_}) {
    cluster_.crash(id);
  }
  for (const auto id : {leader_, origin_, other_}) {
    cluster_.start(id);
  }
  settle();
  EXPECT_EQ(length(), "0");
  EXPECT_GT(machine(origin_).applied(), before_ + 20);
}

TEST_P(LargeWrites, AFollowerThatRestartsInTheMiddleReadsTheFirstPartsFromItsLog) {
  send_a_fifth();
  cluster_.node(origin_).disk_held = cluster_.node(leader_).disk_held = true;
  cluster_.run_for(100ms);  // several checkpoint intervals
  cluster_.crash(other_);
  cluster_.start(other_);
  hold_disks(false);
  EXPECT_THAT(last_reply(), HasSubstr("done"));
  EXPECT_EQ(cluster_.ask(other_, "LLEN l"), "300");
}

TEST_P(LargeWrites, ASnapshotReplacesTheBeginningOfASeries) {
  send_a_fifth();
  cluster_.isolate(other_);
  EXPECT_THAT(last_reply(), HasSubstr("done"));
  for (int i = 0; i < 5; ++i) {
    cluster_.ask(origin_, "INCR n");
    cluster_.run_for(1100ms);
  }
  cluster_.heal();
  cluster_.run_for(2s);
  EXPECT_THAT(cluster_.node(other_).notes, HasSubstr("partition 1: installed a snapshot"));
  EXPECT_EQ(cluster_.ask(other_, "LLEN l"), "300");
}

TEST_P(LargeWrites, ABackupMarkerWaitsForTheEndOfTheSeries) {
  send_a_fifth();
  const auto backup = cluster_.connect(leader_);
  cluster_.send(leader_, backup, words("KV.BACKUP START"));
  EXPECT_THAT(last_reply(), HasSubstr("done"));
  ASSERT_TRUE(cluster_.run_until([&] { return !cluster_.replies(leader_, backup).empty(); }));
  EXPECT_THAT(cluster_.replies(leader_, backup)[0], testing::StartsWith("\""));
  EXPECT_LT(machine(origin_).applied(), before_ + 110);  // it was written once
  EXPECT_EQ(length(), "300");
}

TEST_P(LargeWrites, ASlowSeriesOutlastsTheRequestTimeoutAndIsNotSentAgain) {
  const auto start = cluster_.now().mono;
  send_a_fifth();
  while (cluster_.replies(origin_, conn_).size() < sent_ && cluster_.now().mono < start + 60s) {
    hold_disks(true);
    cluster_.run_for(900ms);
    hold_disks(false);
    const auto commit = group(leader_).commit();
    cluster_.run_until([&] { return group(leader_).commit() > commit; }, 100ms);
  }
  EXPECT_GT(cluster_.now().mono - start, Options().request_timeout);
  EXPECT_THAT(last_reply(), HasSubstr("done"));
  cluster_.run_for(1s);
  EXPECT_LT(machine(origin_).applied(), before_ + 120);
}

TEST_P(LargeWrites, ARetryWithKvOnceGetsTheStoredReply) {
  const auto client = cluster_.ask(origin_, "KV.ONCE OPEN 7");
  auto lines = GetParam() ? script() : transaction();
  lines.back().insert(lines.back().begin(), {"KV.ONCE", client, "1"});
  for (int attempt = 0; attempt < 2; ++attempt) {
    send(lines);
    EXPECT_THAT(last_reply(), HasSubstr("done"));
    EXPECT_EQ(length(), "300");
  }
}

TEST_P(LargeWrites, WaitAofCountsOnlyTheReplicasThatHaveSyncedTheLastPart) {
  send_a_fifth();
  cluster_.node(other_).disk_held = true;
  EXPECT_THAT(last_reply(), HasSubstr("done"));
  const auto count_synced = [this] {
    cluster_.send(origin_, conn_, words("WAITAOF 1 2 500"));
    ++sent_;
    return last_reply();
  };
  EXPECT_EQ(count_synced(), "[1 1]");
  hold_disks(false);
  EXPECT_EQ(count_synced(), "[1 2]");
}

TEST_P(LargeWrites, TheMemoryLimitRefusesTheWholeWrite) {
  std::vector<Line> lines(17, {"RPUSH", "l", std::string(1 << 20, 'x')});
  lines.insert(lines.begin(), {"MULTI"});
  lines.push_back({"EXEC"});
  const Line pushes{
      "EVAL", "local v = string.rep('x', 2^20) for i = 1, 17 do redis.call('RPUSH', 'l', v) end",
      "0"};
  send(GetParam() ? std::vector<Line>{pushes} : lines);
  EXPECT_THAT(last_reply(), HasSubstr(GetParam() ? "bytes of memory" : "EXECABORT"));
  EXPECT_THAT(cluster_.replies(origin_, conn_),
              testing::Contains(HasSubstr("command_memory_bytes")));
  EXPECT_EQ(length(), "0");
}

// It is encoded inside the buffer that MULTI filled, whether or not its EXEC can start at once.
TEST(LongTransaction, KeepsItsCommandsAndItsWatchedKeys) {
  constexpr std::size_t kValues = 17;
  TestCluster cluster(1, 1);
  cluster.wait_leader();
  cluster.run_for(2s);
  for (const bool waits : {false, true}) {
    for (const bool conflicts : {false, true}) {
      cluster.ask(1, "FLUSHDB");
      const auto conn = cluster.connect(1);
      const auto has_replies = [&](std::size_t count) {
        return cluster.run_until([&] { return cluster.replies(1, conn).size() == count; });
      };
      cluster.send(1, conn, words("WATCH absent"));
      ASSERT_TRUE(has_replies(1));
      cluster.ask(1, conflicts ? "SET absent 1" : "SET other 1");
      cluster.send(1, conn, words("MULTI"));
      for (std::size_t i = 0; i < kValues; ++i) {
        cluster.send(1, conn, Line{"RPUSH", "l", std::string(1 << 20, 'x')});
      }
      ASSERT_TRUE(waits || has_replies(kValues + 2));
      cluster.send(1, conn, words("EXEC"));
      ASSERT_TRUE(has_replies(kValues + 3));
      EXPECT_EQ(cluster.ask(1, "LLEN l"), conflicts ? "0" : "17");
    }
  }
}

TEST(LongTransaction, TakesEffectOnceWithKvOnce) {
  constexpr std::size_t kValues = 17;
  TestCluster cluster(1, 1);
  cluster.wait_leader();
  cluster.run_for(2s);
  const auto client = cluster.ask(1, "KV.ONCE OPEN 7");
  for (int attempt = 0; attempt < 2; ++attempt) {
    const auto conn = cluster.connect(1);
    cluster.send(1, conn, words("MULTI"));
    for (std::size_t i = 0; i < kValues; ++i) {
      cluster.send(1, conn, Line{"RPUSH", "l", std::string(1 << 20, 'x')});
    }
    cluster.send(1, conn, Line{"KV.ONCE", client, "1", "EXEC"});
    ASSERT_TRUE(cluster.run_until([&] { return cluster.replies(1, conn).size() == kValues + 2; }));
    EXPECT_THAT(cluster.replies(1, conn).back(), testing::EndsWith(" 16 17]"));
    EXPECT_EQ(cluster.ask(1, "LLEN l"), "17");
  }
}

}  // namespace
}  // namespace kvorum::node::large_writes_test
