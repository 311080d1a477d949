// INFO levels.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "node/tests/test_client.h"

namespace kvorum::node::level_stats_test {
namespace {

using ::testing::AllOf;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

struct LevelStatistics : testing::Test {
  LevelStatistics() { cluster.ask(node, "CONFIG RESETSTAT"); }

  // The counters of one line, or "none".
  std::string counters(const std::string& name) {
    const auto info = cluster.ask(node, "INFO levels");
    const auto line = info.find("level_" + name + ":");
    if (line == std::string::npos) {
      return "none";
    }
    const auto first = info.find("requests=", line);
    return info.substr(first, info.find('\r', first) - first);
  }

  TestCluster cluster{3};
  std::uint32_t node = cluster.wait_leader() % 3 + 1;  // a follower
};

TEST_F(LevelStatistics, CountRequestsAndWaitsAtTheLevelThatWasAsked) {
  for (const auto* line : {"SET k v", "GET k", "GET k", "KV.AT prefix GET k", "KV.AT one GET k",
                           "KV.AT eventual STRLEN k", "KV.AT prefix SET k w", "PING"}) {
    cluster.ask(node, line);
  }
  EXPECT_THAT(counters("linearizable_read"), StartsWith("requests=2,waits=2,"));
  EXPECT_THAT(counters("linearizable_write"), StartsWith("requests=1,waits=1,"));
  EXPECT_THAT(counters("prefix_write"), StartsWith("requests=1,waits=1,"));
  EXPECT_EQ(counters("eventual_read"), "requests=2,waits=0,wait_usec=0,refusals=0");
  EXPECT_EQ(counters("sequential_read"), "none");
  EXPECT_THAT(cluster.ask(node, "INFO levels"),
              HasSubstr("level_prefix_read:level=prefix,kind=read,requests=1,waits=0,wait_usec=0,"
                        "refusals=0\r\n"));
  EXPECT_THAT(cluster.ask(node, "INFO"), Not(HasSubstr("level_prefix_read")));
}

TEST_F(LevelStatistics, AllBoundsShareOneLineAndAllCountsAnother) {
  cluster.ask(node, "KV.AT bounded:1s GET k");
  cluster.ask(node, "KV.AT bounded:20ms GET k");
  EXPECT_THAT(counters("bounded_read"), StartsWith("requests=2,"));
  TestClient client(cluster, node);
  EXPECT_EQ(client.ask("KV.AT w=2 SET k v"), "OK");
  EXPECT_EQ(client.ask("KV.AT quorum SET k v"), "OK");
  EXPECT_THAT(counters("quorum_write"), StartsWith("requests=2,waits=2,"));
}

TEST_F(LevelStatistics, OnlyErrorsThatConcernTheLevelAreRefusals) {
  cluster.ask(node, "SET k v");
  EXPECT_THAT(cluster.ask(node, "INCR k"), HasSubstr("not an integer"));
  EXPECT_THAT(counters("linearizable_write"),
              AllOf(StartsWith("requests=2,"), EndsWith("refusals=0")));
  EXPECT_THAT(cluster.ask(node, "KV.AT all GET k"), HasSubstr("LEVEL"));
  EXPECT_EQ(counters("all_read"), "requests=1,waits=0,wait_usec=0,refusals=1");
  EXPECT_EQ(counters("all_write"), "none");
}

TEST_F(LevelStatistics, AReadWithoutALeaderWaitsUntilItsTimeoutAndIsRefused) {
  cluster.isolate(node);
  const auto began = cluster.now().mono;
  EXPECT_THAT(cluster.ask(node, "GET k"), HasSubstr("NOLEADER"));
  const auto elapsed = cluster.now().mono - began;
  const auto line = counters("linearizable_read");
  const std::string head = "requests=1,waits=1,wait_usec=";
  ASSERT_THAT(line, AllOf(StartsWith(head), EndsWith("refusals=1")));
  const std::chrono::microseconds waited(std::stoll(line.substr(head.size())));
  EXPECT_GE(waited, Options().request_timeout);
  EXPECT_LE(waited, elapsed);
}

TEST_F(LevelStatistics, ResetStatClearsThem) {
  cluster.ask(node, "GET k");
  cluster.ask(node, "KV.AT all GET k");
  EXPECT_EQ(cluster.ask(node, "CONFIG RESETSTAT"), "OK");
  EXPECT_EQ(cluster.ask(node, "INFO levels"), "\"# Levels\r\n\"");
}

}  // namespace
}  // namespace kvorum::node::level_stats_test
