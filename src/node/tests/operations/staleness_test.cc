// The staleness meter and INFO topology on whole nodes.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/tests/test_cluster.h"

namespace kvorum::node::staleness_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

struct Staleness : testing::Test {
  void SetUp() override {
    leader = cluster.wait_leader();
    follower = leader % 3 + 1;
    cluster.run_for(3s);
  }
  // The fields of a series as one node reports them.
  std::string series(std::uint32_t at, const std::string& keyspace, std::uint32_t replica,
                     const std::string& source = "leader") {
    const auto text = cluster.ask(at, "INFO staleness");
    const auto start =
        text.find(fmt::format("keyspace={},replica={},source={},", keyspace, replica, source));
    return start == std::string::npos ? "" : text.substr(start, text.find('\r', start) - start);
  }
  static Duration staleness(const std::string& fields) {
    const std::string name = "staleness_usec=";
    return std::chrono::microseconds(std::stoll(fields.substr(fields.find(name) + name.size())));
  }
  void write_fast(std::uint32_t at) {
    const auto conn = cluster.connect(at);
    cluster.send(at, conn, words("SELECT fast"));
    cluster.send(at, conn, words("SET k v"));
    cluster.run_for(1s);
  }
  bool all_current() {
    const auto text = cluster.ask(1, "INFO staleness");
    return testing::Value(
        text, AllOf(HasSubstr("current"), Not(HasSubstr("behind")), Not(HasSubstr("silent")),
                    Not(HasSubstr("unreported")), Not(HasSubstr("unknown"))));
  }

  TestCluster cluster{3};
  std::uint32_t leader = 0;
  std::uint32_t follower = 0;
};

TEST_F(Staleness, SamplesWritesOfBothCoresAndAddsNoKeys) {
  EXPECT_TRUE(all_current());
  EXPECT_THAT(series(1, "fast", 2, "3"), HasSubstr("samples=0"));
  write_fast(3);
  EXPECT_THAT(series(1, "fast", 2, "3"), HasSubstr("samples=1,"));
  EXPECT_THAT(series(1, "fast", 3, "2"), HasSubstr("samples=0"));
  cluster.run_for(40s);
  EXPECT_THAT(series(1, "main", follower), Not(HasSubstr("recent")));
  cluster.ask(leader, "SET k v");
  cluster.run_for(1s);
  EXPECT_THAT(series(1, "main", follower), HasSubstr("recent"));
  EXPECT_EQ(cluster.ask(1, "DBSIZE"), cluster.ask(1, "EXISTS k"));
}

TEST_F(Staleness, AnIsolatedLeaderGrowsStaleInEveryView) {
  cluster.isolate(leader);
  cluster.run_for(20s);
  EXPECT_GT(staleness(series(leader, "main", leader)), 18s);
  EXPECT_GT(staleness(series(follower, "main", leader)), 18s);
  EXPECT_GT(staleness(series(leader, "fast", leader, std::to_string(follower))), 18s);
  EXPECT_THAT(series(follower, "main", follower), HasSubstr("state=current"));
  EXPECT_THAT(cluster.ask(follower, "INFO topology"),
              AllOf(HasSubstr(fmt::format("id={},reporting=0", leader)),
                    HasSubstr(fmt::format("from={},to={},up=1\r", follower, leader))))
      << "the link only loses messages, and has no round-trip time";
  write_fast(follower);
  cluster.heal();
  EXPECT_TRUE(cluster.run_until([this] { return all_current(); }));
}

TEST_F(Staleness, AReplicaThatHearsTheLeaderButGetsNoEntriesIsBehind) {
  cluster.deaf.insert({NodeId(follower), PartitionId(1)});
  cluster.ask(leader, "SET k v");
  cluster.run_for(5s);
  const auto fields = series(leader, "main", follower);
  EXPECT_THAT(fields, HasSubstr("state=behind"));
  EXPECT_GT(staleness(fields), 4s);
}

TEST_F(Staleness, IsUnknownAfterARestartUntilItIsMeasured) {
  cluster.crash(follower);
  cluster.ask(leader, "SET k v");
  cluster.run_for(10s);
  cluster.isolate(follower);
  cluster.start(follower);
  cluster.run_for(2s);
  EXPECT_THAT(series(follower, "main", follower), HasSubstr("state=unknown"));
  cluster.heal();
  EXPECT_TRUE(cluster.run_until([this] { return all_current(); }));
}

TEST_F(Staleness, FollowsRestartsFlushesAndNewKeyspaces) {
  write_fast(2);
  cluster.crash(2);
  cluster.start(2);
  cluster.run_for(5s);
  EXPECT_TRUE(all_current());
  const auto conn = cluster.connect(1);
  cluster.send(1, conn, words("SELECT fast"));
  cluster.send(1, conn, words("FLUSHDB"));
  cluster.run_for(2s);
  EXPECT_TRUE(all_current());
  cluster.ask(1, "KV.KEYSPACE CREATE pairs leaderless n=2");
  cluster.run_for(2s);
  EXPECT_THAT(series(1, "pairs", 2, "3"), HasSubstr("state=current"));
  cluster.ask(1, "KV.KEYSPACE DROP pairs");
  EXPECT_EQ(series(1, "pairs", 2, "3"), "");
}

TEST_F(Staleness, AnIdleClusterWritesNothingToDisk) {
  cluster.run_for(90s);
  for (const auto id : {1U, 2U, 3U}) {
    cluster.node(id).disk_held = true;
  }
  cluster.run_for(10s);
  EXPECT_TRUE(all_current());
  for (const auto id : {1U, 2U, 3U}) {
    EXPECT_FALSE(std::ranges::any_of(cluster.node(id).jobs, [](const DiskJob& job) {
      return std::holds_alternative<WriteJob>(job);
    }));
  }
}

TEST_F(Staleness, TopologyHasTheRequestRatesOfOtherNodes) {
  cluster.ask(2, "SET k v");
  cluster.run_for(600ms);
  EXPECT_THAT(cluster.ask(1, "INFO topology"),
              testing::ContainsRegex("id=2,reporting=1,reads=ready[^\n]*writes_per_sec=0\\.[45],"));
  cluster.ask(2, "CONFIG RESETSTAT");
  cluster.run_for(600ms);
  EXPECT_THAT(cluster.ask(1, "INFO topology"), Not(HasSubstr("write_p50")));
  EXPECT_THAT(cluster.ask(1, "INFO"),
              AllOf(Not(HasSubstr("Topology")), Not(HasSubstr("Staleness"))));
}

TEST_F(Staleness, HistoryKeepsFiveMinutesAndSkipsANodeThatIsDown) {
  cluster.run_for(3s);
  cluster.ask(2, "SET k v");
  cluster.run_for(5s);
  EXPECT_THAT(cluster.ask(1, "INFO history"),
              testing::ContainsRegex("node=2,[^\n]*writes_per_sec=0\\.[45],write_p50_usec="));
  EXPECT_THAT(cluster.ask(1, "INFO all"), Not(HasSubstr("History")));
  cluster.crash(2);
  cluster.run_for(290s);
  EXPECT_THAT(cluster.ask(1, "INFO history"), HasSubstr("node=2,"));
  cluster.run_for(15s);
  EXPECT_THAT(cluster.ask(1, "INFO history"),
              AllOf(HasSubstr("node=3,"), Not(HasSubstr("node=2,"))));
}

}  // namespace
}  // namespace kvorum::node::staleness_test
