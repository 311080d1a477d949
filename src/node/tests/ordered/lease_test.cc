// Reads at the level `lease`.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/tests/test_cluster.h"

namespace kvorum::node {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

auto is_leased_read_of(const char* value) {
  return AllOf(StartsWith(std::string("[\"") + value + '"'), HasSubstr("\"met\" \"lease\""),
               HasSubstr("\"path\" \"lease\""));
}

TEST(LeaseReads, TheLeaderAnswersAloneUntilItsLeaseEnds) {
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  ASSERT_EQ(cluster.ask(leader, "SET k 1"), "OK");
  cluster.run_for(2s);
  EXPECT_THAT(cluster.ask(leader, "KV.RECEIPT GET k"), HasSubstr("\"path\" \"readindex\""));
  cluster.isolate(leader);
  EXPECT_THAT(cluster.ask(leader, "KV.RECEIPT KV.AT lease GET k"), is_leased_read_of("1"));
  EXPECT_EQ(cluster.ask(leader, "KV.AT lease KEYS *"), "[\"k\"]");
  cluster.run_for(200ms);
  EXPECT_THAT(cluster.ask(leader, "KV.AT lease GET k"), StartsWith("-NOLEADER"));
}

TEST(LeaseReads, AFollowerAsksTheLeaderAndSeesTheLatestWrite) {
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  const auto reader = leader % 3 + 1;
  cluster.run_for(2s);
  ASSERT_EQ(cluster.ask(leader, "SET k 1"), "OK");
  EXPECT_THAT(cluster.ask(reader, "KV.RECEIPT KV.AT lease GET k"), is_leased_read_of("1"));
  cluster.isolate(reader);
  EXPECT_THAT(cluster.ask(reader, "KV.AT lease GET k"), StartsWith("-NOLEADER"));
}

}  // namespace
}  // namespace kvorum::node
