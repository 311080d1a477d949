// INFO, as Redis' tools read it, and whether a node says truly that it serves.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "health/text.h"
#include "node/reporting/stats/latency.h"
#include "node/tests/test_client.h"

namespace kvorum::node {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

TEST(Info, TellsWhatItsSourceTellsOfTheProcess) {
  TestCluster without(1);
  without.wait_leader();
  EXPECT_EQ(without.ask(1, "INFO cpu"), "\"\"");
  EXPECT_THAT(without.ask(1, "INFO"), Not(HasSubstr("disk_free")));
  TestCluster with(1, 1, [](Options& options) {
    options.process = [] {
      ProcessFigures figures;
      figures.cpu_user = 1500ms;
      figures.cpu_system = std::chrono::microseconds(25);
      figures.resident_bytes = 4096;
      figures.free_bytes = 1000;
      figures.reserve_bytes = 64;
      return figures;
    };
  });
  with.wait_leader();
  EXPECT_THAT(with.ask(1, "INFO cpu"), HasSubstr("used_cpu_sys:0.000025\r\nused_cpu_user:1.5"));
  EXPECT_THAT(with.ask(1, "INFO"), AllOf(HasSubstr("# CPU"), HasSubstr("used_memory_rss:4096\r\n"),
                                         HasSubstr("disk_free:1000\r\ndisk_reserve:64\r\n")));
}

TEST(Info, TellsTheBytesThatWereSentToOtherNodes) {
  TestCluster cluster(1);
  cluster.wait_leader();
  EXPECT_THAT(cluster.ask(1, "INFO stats"), HasSubstr("peer_bytes_sent:0\r\n"));
  cluster.node(1).node->add_peer_bytes(40);
  cluster.node(1).node->add_peer_bytes(2);
  EXPECT_THAT(cluster.ask(1, "INFO stats"), HasSubstr("peer_bytes_sent:42\r\n"));
}

TEST(Info, CountsErrorsByTheirWord) {
  TestCluster cluster(1);
  cluster.wait_leader();
  EXPECT_EQ(cluster.ask(1, "INFO errorstats"), "\"# Errorstats\r\n\"");
  cluster.ask(1, "GET");
  cluster.ask(1, "SET k v XX NX");
  cluster.ask(1, "KV.AT all GET k");
  EXPECT_EQ(cluster.ask(1, "INFO errorstats"),
            "\"# Errorstats\r\nerrorstat_ERR:count=2\r\nerrorstat_LEVEL:count=1\r\n\"");
  EXPECT_THAT(cluster.ask(1, "INFO stats"), HasSubstr("total_error_replies:3\r\n"));
}

TEST(Info, CountsKeysAndThoseWithADeadlineAsRedisDoes) {
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  for (const auto* line : {"SET a 1", "SET b 1 PX 10000000", "SET c 1 PX 30000000", "SET d 1 PX 50",
                           "SET e 1 PX 20000000", "PERSIST e", "SET f 1 PX 20000000", "DEL f"}) {
    cluster.ask(leader, line);
  }
  cluster.run_for(1s);
  const auto told = cluster.ask(leader, "INFO keyspace");
  EXPECT_THAT(told, HasSubstr("db0:keys=4,expires=2,avg_ttl=199"));  // 20000 s, less a moment
  EXPECT_THAT(cluster.ask(leader, "INFO stats"), HasSubstr("expired_keys:1\r\n"));
}

TEST(Info, CountsKeysOfLeaderlessKeyspacesAlike) {
  TestCluster cluster(3);
  cluster.wait_leader();
  const auto conn = cluster.connect(1);
  for (const auto* line :
       {"SELECT fast", "SET a 1", "SET b 1 PX 10000000", "SET c 1 PX 30000000",
        "SET d 1 PX 10000000", "SET d 2", "SET e 1 PX 10000000", "DEL e", "GET a", "GET none"}) {
    cluster.send(1, conn, words(line));
  }
  ASSERT_TRUE(cluster.run_until([&] { return cluster.replies(1, conn).size() == 10; }));
  cluster.run_for(1s);
  EXPECT_THAT(cluster.ask(1, "INFO keyspace"), HasSubstr("db1:keys=4,expires=2,avg_ttl=199"));
  EXPECT_THAT(cluster.ask(1, "INFO stats"), HasSubstr("keyspace_hits:1\r\nkeyspace_misses:1\r\n"));
}

TEST(Info, ANodeKnowsWhetherItServes) {
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  const auto other = leader % 3 + 1;
  const auto ready = AllOf(HasSubstr("\r\nreads:ready\r\nwrites:ready\r\nlag:0\r\n"),
                           HasSubstr("\r\nvoter:1\r\n"));
  EXPECT_THAT(cluster.ask(leader, "INFO kvorum"), ready);
  EXPECT_THAT(cluster.ask(other, "INFO kvorum"), ready);
  cluster.isolate(other);
  cluster.run_for(2s);
  EXPECT_THAT(cluster.ask(other, "INFO kvorum"),
              HasSubstr("reads:no-leader\r\nwrites:no-leader\r\n"));
  EXPECT_THAT(cluster.ask(leader, "INFO kvorum"), ready);
  cluster.heal();
  EXPECT_TRUE(cluster.run_until(
      [&] { return cluster.ask(other, "INFO kvorum").find("writes:ready") != std::string::npos; }));
}

TEST(Info, ReadsThatNeedNoLeaderAreServedWithoutOne) {
  TestCluster cluster(
      3, 1, [](Options& options) { options.read_level = Level{.kind = LevelKind::kSequential}; });
  const auto leader = cluster.wait_leader();
  cluster.ask(leader, "SET k v");
  cluster.isolate(leader);
  cluster.run_for(2s);
  EXPECT_THAT(cluster.ask(leader, "INFO kvorum"), HasSubstr("reads:ready\r\nwrites:no-leader\r\n"));
  EXPECT_EQ(cluster.ask(leader, "GET k"), "\"v\"");
}

TEST(Info, CountsElections) {
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  const auto other = leader % 3 + 1;
  const auto elections = [&] {
    const auto text = cluster.ask(other, "INFO kvorum");
    return std::stoi(text.substr(text.find("elections:") + 10));
  };
  cluster.run_for(1s);  // until it knows of all partitions' leaders
  const auto before = elections();
  cluster.run_for(5s);
  EXPECT_EQ(elections(), before);
  cluster.crash(leader);
  cluster.wait_leader();
  EXPECT_GT(elections(), before);
}

TEST(Latency, CountsAnswersByHowLongTheyTook) {
  Latency latency;
  const Instant start(1s);
  latency.answered(start);
  latency.answered(start);
  latency.answered(start + 90ms);
  latency.end_turn(start + 100ms);
  latency.end_turn(start + 200ms);
  latency.answered(start);
  latency.end_turn(start + 10s);
  EXPECT_EQ(status::to_text(latency.histogram()),
            "100=0,250=0,500=0,1000=0,2500=0,5000=0,10000=1,25000=1,50000=1,100000=3,250000=3,"
            "500000=3,1000000=3,2500000=3,5000000=3,inf=4,sum=10210000");
}

TEST(Latency, HasAnUpperLimitWithinATenthOfEachDuration) {
  for (std::int64_t usec = 100; usec < 2'500'000'000; usec += usec / 7) {
    Latency latency;
    latency.add(std::chrono::microseconds(usec), 1);
    const auto& counts = latency.buckets();
    const auto part = static_cast<std::size_t>(std::ranges::max_element(counts) - counts.begin());
    EXPECT_GE(Latency::upper_limit(part), usec);
    EXPECT_LE(Latency::upper_limit(part), usec + usec / 10);
  }
}

TEST(Latency, IsThatOfReadsAndOfWrites) {
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  cluster.ask(leader, "SET k v");
  cluster.ask(leader, "GET k");
  cluster.ask(leader, "KV.AT prefix GET k");
  cluster.ask(leader, "PING");
  cluster.run_for(10ms);  // answers are counted when their turn ends
  EXPECT_THAT(cluster.ask(leader, "INFO kvorum"),
              AllOf(HasSubstr(",inf=2,"), HasSubstr("write_usec:100=0,"), HasSubstr(",inf=1,")));
}

}  // namespace
}  // namespace kvorum::node
