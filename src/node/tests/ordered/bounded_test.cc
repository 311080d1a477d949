// Reads with a bound on their age: one confirmed index serves all that may be as old as it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/tests/test_cluster.h"

namespace kvorum::node {
namespace {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

std::uint32_t follower(std::uint32_t leader) { return leader % 3 + 1; }

TEST(Bounded, AConfirmedIndexServesReadsUntilItIsTooOld) {
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  const auto reader = follower(leader);
  ASSERT_EQ(cluster.ask(leader, "SET k 1"), "OK");
  EXPECT_THAT(cluster.ask(reader, "KV.RECEIPT KV.AT bounded:10s GET k"),
              AllOf(HasSubstr("\"1\""), HasSubstr("readindex")));
  cluster.isolate(reader);
  ASSERT_EQ(cluster.ask(leader, "SET k 2"), "OK");
  const auto local = cluster.ask(reader, "KV.RECEIPT KV.AT bounded:10s GET k");
  EXPECT_THAT(local, AllOf(HasSubstr("\"1\""), HasSubstr("\"bounded:10000ms\""), HasSubstr("local"),
                           Not(HasSubstr("unknown"))));
  EXPECT_THAT(cluster.ask(reader, "KV.AT bounded:1ms GET k"), StartsWith("-NOLEADER"));
  cluster.run_for(10s);
  EXPECT_THAT(cluster.ask(reader, "KV.AT bounded:10s GET k"), StartsWith("-NOLEADER"));
  cluster.heal();
  cluster.wait_leader();
  EXPECT_EQ(cluster.ask(reader, "KV.AT bounded:1s GET k"), "\"2\"");
}

TEST(Bounded, HoldsWhereTheNodesClockIsSlow) {
  TestCluster cluster(3);
  const auto reader = follower(cluster.wait_leader());
  ASSERT_EQ(cluster.ask(reader, "KV.AT bounded:10s GET k"), "nil");
  cluster.isolate(reader);
  cluster.run_for(8500ms);  // more than 10 s for others
  EXPECT_THAT(cluster.ask(reader, "KV.AT bounded:10s GET k"), StartsWith("-NOLEADER"));
}

TEST(Bounded, SteadyReadersNeverWait) {
  TestCluster cluster(3);
  const auto reader = follower(cluster.wait_leader());
  cluster.ask(reader, "KV.AT bounded:100ms GET k");
  for (int i = 0; i < 50; ++i) {
    cluster.run_for(20ms);
    EXPECT_THAT(cluster.ask(reader, "KV.RECEIPT KV.AT bounded:100ms GET k"), HasSubstr("local"))
        << i;
  }
}

TEST(Bounded, ASessionDoesNotGoBack) {
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  const auto behind = follower(leader);
  ASSERT_EQ(cluster.ask(behind, "KV.AT bounded:60s GET k"), "nil");
  cluster.isolate(behind);
  const auto writer = cluster.connect(leader);
  cluster.send(leader, writer, words("SET k new"));
  cluster.send(leader, writer, words("KV.SESSION"));
  ASSERT_TRUE(cluster.run_until([&] { return cluster.replies(leader, writer).size() == 2; }));
  auto token = cluster.replies(leader, writer).back();
  token = token.substr(1, token.size() - 2);
  const auto reader = cluster.connect(behind);
  cluster.send(behind, reader, {"KV.SESSION", token});
  cluster.send(behind, reader, words("KV.AT bounded:60s GET k"));
  cluster.run_for(1s);
  EXPECT_EQ(cluster.replies(behind, reader).size(), 1u);
  cluster.heal();
  ASSERT_TRUE(cluster.run_until([&] { return cluster.replies(behind, reader).size() == 2; }));
  EXPECT_EQ(cluster.replies(behind, reader).back(), "\"new\"");
}

}  // namespace
}  // namespace kvorum::node
