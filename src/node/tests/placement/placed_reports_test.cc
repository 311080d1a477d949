// What nodes report about the partitions of other nodes.
#include "model/cluster/peer_command.h"
#include "node/base/version.h"
#include "node/replication/ordered/placement_report.h"
#include "node/tests/forwarding_fixture.h"

namespace kvorum::node::placed_reports_test {
namespace {

using testing::AllOf;
using testing::Contains;
using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// `main` has one partition, and `origin` no replica of it.
class PlacedReportsTest : public ForwardingFixture {
 protected:
  void SetUp() override {
    const auto tune = [](Options& options) {
      options.main.partitions = 1;
      options.sentinel_port = 26379;
      options.sentinel_name = "m";
      options.work_slice = std::chrono::microseconds(20);
      options.script_timeout = 1s;
    };
    start(6, tune);
    place();
    origin = outsider(1);
  }
  std::uint32_t follower() { return holders(1)[holders(1).front() == leader(1) ? 1 : 0]; }
  // Returns when it has run for long enough to be killed and announced.
  ConnId start_endless(std::uint32_t at, const std::vector<std::string>& args) {
    const auto conn = cluster->connect(at);
    cluster->send(at, conn, args);
    cluster->run_for(300ms);
    EXPECT_THAT(cluster->replies(at, conn), ElementsAre());
    return conn;
  }
  void drop_reports_to_origin() {
    cluster->intercept = [this, from = holders(1)](const Query& query) {
      return query.to == NodeId(origin) && std::ranges::count(from, query.from.value()) > 0 &&
             Reader(query.command).fixed<PeerOp>() == PeerOp::kPlacement;
    };
  }
};

TEST_F(PlacedReportsTest, InfoCountsTheWritesOfItsConnection) {
  auto one = plain(origin);
  for (int keys = 1; keys <= 3; ++keys) {
    EXPECT_THAT(one.packet({fmt::format("SET k{} v", keys), "INFO keyspace"}),
                ElementsAre("OK", HasSubstr(fmt::format("db0:keys={},expires=0,", keys))));
  }
  ASSERT_EQ(one.ask("HSETEX h EX 100 FIELDS 1 f v"), "1");
  EXPECT_THAT(one.ask("INFO"), HasSubstr("db0:keys=4,expires=0,avg_ttl=0,subexpiry=1"));
  ASSERT_EQ(one.ask("SET e v PX 995000"), "OK");
  EXPECT_THAT(one.ask("INFO keyspace"), HasSubstr("db0:keys=5,expires=1,avg_ttl=99"));
  ASSERT_EQ(one.ask("FLUSHDB"), "OK");
  EXPECT_THAT(one.ask("INFO keyspace"), Not(HasSubstr("db0:")));
}

TEST_F(PlacedReportsTest, InfoRepliesWithOldCountsIfNoReportArrives) {
  auto one = plain(origin);
  one.packet({"SET a v", "INFO keyspace"});
  drop_reports_to_origin();
  ASSERT_EQ(one.ask("SET b v"), "OK");
  const auto began = cluster->now().mono;
  EXPECT_THAT(one.ask("INFO replication"), HasSubstr("role:master"));
  EXPECT_THAT(plain(origin).ask("INFO keyspace"), HasSubstr("db0:keys=1,"));
  EXPECT_LT(cluster->now().mono - began, 100ms);
  EXPECT_THAT(one.ask("INFO keyspace"), HasSubstr("db0:keys=1,"));
  EXPECT_LT(cluster->now().mono - began, 1s);
  EXPECT_EQ(one.ask("GET b"), "\"v\"");
}

TEST_F(PlacedReportsTest, InfoIsAllowedInATransaction) {
  EXPECT_THAT(plain(origin).packet({"MULTI", "INFO", "EXEC"}),
              ElementsAre("OK", "QUEUED", HasSubstr("redis_version")));
}

TEST_F(PlacedReportsTest, TheReplicationOffsetRisesWithForwardedWrites) {
  auto one = plain(origin);
  const auto offset = [&one] {
    const std::string field = "master_repl_offset:";
    const auto info = one.ask("INFO");
    return std::stoull(info.substr(info.find(field) + field.size()));
  };
  const auto before = offset();
  for (int i = 0; i < 20; ++i) {
    one.ask("INCR n");
  }
  EXPECT_GE(offset(), before + 20);
}

TEST_F(PlacedReportsTest, CountsAreThoseOfThePartition) {
  for (const auto at : {leader(1), follower(), origin}) {
    auto one = plain(at);
    EXPECT_THAT(one.ask("KV.AT w=3 SET k v"), AllOf(StartsWith("-LEVEL"), HasSubstr("2 of 3")));
    EXPECT_EQ(one.ask("KV.AT w=2 SET k v"), "OK");
    EXPECT_EQ(one.ask("WAIT 5 100"), "2") << at;
  }
}

TEST_F(PlacedReportsTest, RoleAndSentinelListOnlyNodesWithAReplica) {
  cluster->run_for(3s);
  const auto host = [](std::uint32_t at) { return HasSubstr(fmt::format("\"h{}\"", at)); };
  const auto sentinel = [this](const std::string& line) {
    return call(origin, words("SENTINEL " + line), cluster->connect(origin, Door::kSentinel));
  };
  EXPECT_THAT(plain(leader(1)).ask("ROLE"), AllOf(host(follower()), Not(host(origin))));
  EXPECT_THAT(TestClient(*cluster, leader(1), "1").ask("ROLE"), host(origin));
  EXPECT_THAT(sentinel("MASTER m"), HasSubstr(R"("num-slaves" "2")"));
  EXPECT_THAT(sentinel("REPLICAS m"), AllOf(host(follower()), host(leader(1)), Not(host(origin))));
}

TEST_F(PlacedReportsTest, ALongScriptMakesItsKeyspaceBusyAtEveryNode) {
  for (const auto at : {follower(), origin}) {
    auto same = plain(at);
    TestClient other(*cluster, at, "1");
    ASSERT_EQ(same.ask("CONFIG SET busy-reply-threshold 100"), "OK");
    const auto script = start_endless(at, {"EVAL", "while true do end", "0"});
    EXPECT_THAT(same.ask("GET k"), StartsWith("-BUSY"));
    EXPECT_THAT(same.ask("FUNCTION KILL"), HasSubstr("use SCRIPT KILL"));
    EXPECT_EQ(other.ask("GET k"), "nil");
    EXPECT_EQ(same.ask("SCRIPT KILL"), "OK");
    EXPECT_EQ(same.ask("GET k"), "nil");
    cluster->run_for(200ms);
    EXPECT_THAT(cluster->replies(at, script), ElementsAre(HasSubstr("killed")));
  }
}

TEST_F(PlacedReportsTest, BusyEndsBeforeTheScriptsReplyArrives) {
  auto one = plain(origin);
  ASSERT_EQ(one.ask("CONFIG SET busy-reply-threshold 100"), "OK");
  const auto script = start_endless(origin, {"EVAL_RO", "while true do end", "0"});
  ASSERT_THAT(one.ask("PING"), StartsWith("-BUSY"));
  ASSERT_TRUE(cluster->run_until([&] { return !cluster->replies(origin, script).empty(); }));
  EXPECT_EQ(one.ask("PING"), "PONG");
}

TEST_F(PlacedReportsTest, BusyEndsWhenTheLeaderFallsSilent) {
  auto one = plain(origin);
  ASSERT_EQ(one.ask("CONFIG SET busy-reply-threshold 100"), "OK");
  start_endless(origin, {"EVAL", "while true do end", "0"});
  ASSERT_THAT(one.ask("PING"), StartsWith("-BUSY"));
  cluster->cut(origin, leader(1));
  cluster->run_for(600ms);
  EXPECT_EQ(one.ask("PING"), "PONG");
}

TEST_F(PlacedReportsTest, FunctionStatsShowsAFunctionOfAnotherNode) {
  const std::string library =
      "#!lua name=l\nredis.register_function('spin', function() while true do end end)";
  ASSERT_EQ(call(origin, {"FUNCTION", "LOAD", library}, cluster->connect(origin)), "\"l\"");
  auto one = plain(origin);
  start_endless(origin, {"FCALL", "spin", "0", "x"});
  EXPECT_THAT(one.ask("FUNCTION STATS"), HasSubstr(R"("command" ["fcall" "spin" "0" "x"])"));
  EXPECT_EQ(one.ask("FUNCTION KILL"), "OK");
  EXPECT_THAT(one.ask("FUNCTION STATS"), HasSubstr(R"("running_script" nil)"));
}

TEST_F(PlacedReportsTest, MonitorShowsTheCallsOfScriptsOnceAtEveryNode) {
  for (const auto at : {leader(1), follower(), origin}) {
    auto one = plain(at);
    auto monitor = plain(at);
    ASSERT_EQ(monitor.ask("MONITOR"), "OK");
    for (const auto pause : {0s, 5s}) {  // the second is longer than one request for calls lasts
      cluster->run_for(pause);
      const auto before = monitor.count();
      ASSERT_EQ(one.ask("EVAL redis.call('SET','k','v') 1 k"), "nil");
      EXPECT_EQ(monitor.count(), before + 2) << at;
      EXPECT_THAT(monitor.last(), EndsWith(R"([0 lua] "SET" "k" "v")")) << at;
    }
  }
}

TEST_F(PlacedReportsTest, MonitorShowsTheCallsOfLeaderlessScriptsOnceAtEveryNode) {
  ASSERT_EQ(cluster->ask(origin, "KV.KEYSPACE CREATE m leaderless conflict=merge conditions=local"),
            "OK");
  cluster->run_for(1s);
  for (const auto at : nodes) {
    TestClient one(*cluster, at, "m");
    auto monitor = plain(at);
    ASSERT_EQ(monitor.ask("MONITOR"), "OK");
    cluster->run_for(100ms);
    const auto before = monitor.count();
    ASSERT_EQ(one.ask("EVAL redis.call('INCR',KEYS[1]) 1 k"), "nil");
    cluster->run_for(100ms);
    EXPECT_EQ(monitor.count(), before + 2) << at;
    EXPECT_THAT(monitor.last(), EndsWith(R"( lua] "INCR" "k")")) << at;
  }
}

TEST_F(PlacedReportsTest, MonitorHidesRemoteCallsInOtherDatabases) {
  auto one = plain(origin);
  ASSERT_EQ(one.ask("ACL SETUSER bob on >secret ~* &* +@all db=1"), "OK");
  TestClient restricted(*cluster, origin, "1");
  ASSERT_EQ(restricted.ask("AUTH bob secret"), "OK");
  ASSERT_EQ(restricted.ask("MONITOR"), "OK");
  auto monitor = plain(origin);
  ASSERT_EQ(monitor.ask("MONITOR"), "OK");
  ASSERT_EQ(one.ask("EVAL redis.call('SET','k','v') 1 k"), "nil");
  EXPECT_THAT(monitor.last(), HasSubstr("[0 lua]"));
  EXPECT_THAT(cluster->replies(origin, restricted.conn()), Not(Contains(HasSubstr("[0 lua]"))));
}

TEST_F(PlacedReportsTest, NoLeaderNamesTheReplicasThatAreDown) {
  const auto replicas = holders(1);
  lose({replicas[0], replicas[1]});
  const auto names_them = AllOf(
      StartsWith("-NOLEADER"),
      HasSubstr(fmt::format("nodes {} and {} are down or unreachable", replicas[0], replicas[1])));
  for (const auto at : {replicas[2], origin}) {
    for (const auto* line : {"GET k", "SET k v", "FUNCTION FLUSH"}) {
      EXPECT_THAT(plain(at).ask(line), names_them) << line << " at " << at;
    }
  }
  EXPECT_THAT(plain(origin).ask("INFO kvorum"), HasSubstr("writes:ready"));
  lose({replicas[2]});
  EXPECT_THAT(plain(origin).ask("GET k"),
              HasSubstr(fmt::format("{} and {} are down", replicas[1], replicas[2])));
}

TEST_F(PlacedReportsTest, CommandsForTheOwnReplicaNameTheNodesToAsk) {
  const auto replicas = holders(1);
  const auto names = fmt::format("nodes {}, {} and {}", replicas[0], replicas[1], replicas[2]);
  for (const auto* line : {"KV.LEAD", "KV.REPAIR KEEP 1"}) {
    EXPECT_THAT(cluster->ask(origin, line), AllOf(StartsWith("-"), HasSubstr(names)));
  }
}

TEST_F(PlacedReportsTest, ANodeThatHearsNoRunningReplicaIsNotReady) {
  const auto reads = [this] { return cluster->ask(origin, "INFO kvorum"); };
  EXPECT_THAT(reads(), HasSubstr("reads:ready"));
  drop_reports_to_origin();
  cluster->run_for(3s);
  EXPECT_THAT(reads(), HasSubstr("reads:no-leader"));
  cluster->intercept = nullptr;
  cluster->run_for(2s);
  EXPECT_THAT(reads(), HasSubstr("reads:ready"));
}

// Each node has two of the four partitions.
using PartlyPlacedTest = PlacementFixture;

TEST_F(PartlyPlacedTest, DigestAndDumpCoverAllPartitions) {
  start(6);
  for (int i = 0; i < kKeys; ++i) {
    ASSERT_EQ(cluster->ask(1, fmt::format("SET key{} {}", i, i)), "OK");
  }
  const auto digest = cluster->ask(1, "KV.DIGEST");
  const auto dump = cluster->ask(1, "KV.DUMP");
  place();
  for (const auto at : nodes) {
    TestClient one(*cluster, at, "0");
    one.ask("GET key1");
    const auto receipt = one.ask("KV.RECEIPT");
    EXPECT_EQ(one.ask("KV.DIGEST"), digest) << at;
    EXPECT_EQ(one.ask("KV.DUMP"), dump) << at;
    EXPECT_EQ(one.ask("KV.RECEIPT"), receipt) << at;
    EXPECT_THAT(one.ask("KV.RECEIPT KV.DIGEST"), HasSubstr("readindex")) << at;
  }
}

TEST_F(PartlyPlacedTest, AWeakDumpListsOnlyTheOwnReplicas) {
  start(6);
  place();
  for (const std::string key : {"a", "b", "c", "d"}) {
    ASSERT_EQ(cluster->ask(1, "SET " + key + " value"), "OK");
  }
  cluster->run_for(500ms);
  const auto at = outsider(1);
  cluster->isolate(at);
  EXPECT_THAT(cluster->ask(at, "KV.AT eventual KV.DUMP"),
              AllOf(HasSubstr("value"), testing::Not(HasSubstr("\"b\""))));
}

TEST_F(PartlyPlacedTest, MemoryUsageIsTheSameAtEveryNode) {
  start(6);
  place();
  for (const std::string key : {"a", "b", "c", "d"}) {
    ASSERT_EQ(cluster->ask(1, "SET " + key + " value"), "OK");
    const auto usage = ask("MEMORY USAGE " + key);
    ASSERT_THAT(usage, testing::MatchesRegex("[0-9]+"));
    for (const auto at : nodes) {
      EXPECT_EQ(cluster->ask(at, "MEMORY USAGE " + key), usage) << key << " at " << at;
    }
  }
}

TEST_F(PartlyPlacedTest, LeadTakesThePartitionsOfTheNode) {
  start(6);
  place();
  const auto at = outsider(1);
  EXPECT_EQ(cluster->ask(at, "KV.LEAD"), "OK");
  cluster->run_for(1s);
  for (std::uint32_t id = 1; id <= kPartitions; ++id) {
    EXPECT_EQ(leader(id) == at, group(at, id) != nullptr) << id;
  }
}

TEST_F(PartlyPlacedTest, ALearnerOfTheMetadataReportsItsLostVotes) {
  start(6, [](Options& options) { options.vote_again_after = 600s; });
  const auto learner = group(1, 0)->config().learners.at(0).value();
  const auto info = [&] { return cluster->ask(learner, "INFO kvorum"); };
  place();
  EXPECT_THAT(info(),
              AllOf(HasSubstr("voter_expected:1"), HasSubstr("voter:1"), HasSubstr("disk_lost:0")));
  cluster->wipe(learner);
  cluster->start(learner, false);
  cluster->run_for(5s);
  EXPECT_THAT(info(),
              AllOf(HasSubstr("voter_expected:1"), HasSubstr("voter:0"), HasSubstr("disk_lost:1")));
  EXPECT_THAT(cluster->ask(learner, "KV.STATUS"), HasSubstr("disk-lost"));
}

TEST(PlacementReportTtls, SurviveEncoding) {
  PlacementReport report;
  report.led[PartitionId(2)].config.voters = {NodeId(1)};
  report.led[PartitionId(3)].config.voters = {NodeId(1)};
  report.led[PartitionId(3)].ttls = GroupReport::Ttls{Expiring(2, UINT64_MAX), 5};
  EXPECT_EQ(decode_message<PlacementReport>(encode_message(report)), report);
}

}  // namespace
}  // namespace kvorum::node::placed_reports_test
