// Sessions after a crash: they are served unless a write is lost.
#include "dynamo/convergence/frontier.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "dynamo/convergence/frontiers.h"
#include "dynamo/self.h"
#include "dynamo/test_session.h"

namespace kvorum::dynamo::test::frontier_test {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;

constexpr PartitionId kSecond(2);
constexpr Generation kFirstGeneration(1);

// Only node 1 holds both partitions.
ClusterSetup five_nodes(bool causal, bool fsync = true) {
  ClusterSetup setup;
  setup.nodes = 5;
  setup.partitions = 2;
  setup.placed = {{2, {1, 4, 5}}};
  setup.causal = causal;
  setup.fsync = fsync;
  return setup;
}

// Its token has a counter of node 1 that nodes 2 and 3 have not heard of.
Session write_to_both(Cluster& cluster) {
  cluster.run_for(2s);
  Session session(cluster);
  EXPECT_EQ(session.put(1, "question", "why"), "why");
  cluster.settle();
  EXPECT_EQ(session.put(1, "answer", "draft", kSecond), "draft");
  EXPECT_EQ(session.put(1, "answer", "so", kSecond), "so");
  cluster.settle();
  return session;
}

TEST(Frontiers, SessionsAreServedWhileTheOriginIsDownAndAfterItsRestart) {
  for (const bool causal : {true, false}) {
    for (const bool fsync : {true, false}) {
      Cluster cluster(five_nodes(causal, fsync));
      auto session = write_to_both(cluster);
      cluster.crash(1);
      EXPECT_EQ(session.get(3, "question"), "why");
      EXPECT_EQ(session.get(3, "question"), "why");
      EXPECT_THAT(session.asked, IsEmpty()) << "node 3 has kept the frontier";
      EXPECT_EQ(session.get(4, "question"), "why");
      cluster.start(1);
      rest(cluster);
      Session fresh(cluster);
      EXPECT_EQ(fresh.get(2, "answer", kSecond), "so");
      EXPECT_EQ(fresh.get(2, "question"), "why");
      EXPECT_EQ(fresh.put(2, "question", "next"), "next");
    }
  }
}

TEST(Frontiers, TheySurviveAPowerFailureOfAllNodes) {
  for (const bool origin_returns : {true, false}) {
    Cluster cluster(five_nodes(true));
    auto session = write_to_both(cluster);
    for (unsigned id = 1; id <= 5; ++id) {
      cluster.crash(id);
    }
    for (unsigned id = origin_returns ? 1 : 2; id <= 5; ++id) {
      cluster.start(id);
    }
    rest(cluster);
    EXPECT_EQ(session.get(3, "question"), "why");
    EXPECT_EQ(session.get(3, "answer", kSecond), "so");
  }
}

TEST(Frontiers, TheDiskOfTheOriginProvesWhatNoOtherNodeReceived) {
  Cluster cluster(five_nodes(true));
  cluster.isolate(1);
  auto session = write_to_both(cluster);
  cluster.crash(1);
  cluster.heal();
  EXPECT_THAT(session.get(3, "question"), HasSubstr("retry later"));
  cluster.start(1);
  EXPECT_EQ(session.get(3, "question"), "why");
}

TEST(Frontiers, ALostWriteIsStillReported) {
  Cluster cluster(five_nodes(true, false));
  cluster.run_for(2s);
  cluster.cut(1, 2);
  cluster.cut(1, 3);
  auto session = write_to_both(cluster);
  cluster.crash(1);
  cluster.wipe(1);
  cluster.heal();
  cluster.start(1);
  rest(cluster);
  EXPECT_THAT(session.get(3, "question"), HasSubstr("were lost"));
  EXPECT_EQ(session.get(3, "answer", kSecond), "so");
}

TEST(Frontiers, NothingIsCalledLostWhileTheProofMayBeUnreachable) {
  Cluster cluster(five_nodes(true));
  auto session = write_to_both(cluster);
  cluster.isolate(4);
  cluster.isolate(5);
  cluster.crash(1);
  cluster.wipe(1);
  cluster.start(1);
  rest(cluster);
  EXPECT_THAT(session.get(3, "question"), HasSubstr("retry later"));
  cluster.heal();
  EXPECT_EQ(session.get(3, "question"), "why");
}

TEST(Frontiers, ACleanRestartKeepsTheOwnFrontier) {
  Cluster cluster(five_nodes(true));
  auto session = write_to_both(cluster);
  cluster.stop(1);
  cluster.cut(1, 2);
  cluster.cut(1, 3);
  cluster.start(1);
  EXPECT_EQ(session.put(1, "answer", "again", kSecond), "again");
  cluster.settle();
  cluster.crash(1);
  EXPECT_EQ(session.get(3, "question"), "why");
}

TEST(Frontiers, AFlushAfterACrashEndsNoSession) {
  Cluster cluster(five_nodes(true));
  auto session = write_to_both(cluster);
  cluster.crash(1);
  cluster.start(1);
  rest(cluster);
  cluster.config().generation = Generation(2);
  cluster.configure();
  EXPECT_EQ(session.get(3, "question"), "-");
}

TEST(Frontiers, ASilentOriginDelaysAReadButDoesNotFailIt) {
  Cluster cluster(five_nodes(true));
  const auto session = write_to_both(cluster);
  cluster.isolate(1, false);
  cluster.core(3).read({7, kPartition, "question", 1, session.token.seen}, cluster.now(3));
  cluster.run_for(600ms);
  ASSERT_NE(cluster.result(3, 7), nullptr);
  EXPECT_EQ(cluster.show(3, *cluster.result(3, 7)), "why");
}

TEST(Frontier, ListsALimitedNumberOfPartitionsAndNeverHidesAWrite) {
  Frontier frontier;
  constexpr std::uint32_t kWritten = 1000;
  for (std::uint32_t i = 1; i <= kWritten; ++i) {
    frontier.add({PartitionId(i), kFirstGeneration, i});
    ASSERT_LE(frontier.writes.size(), kFrontierPartitions);
  }
  for (std::uint32_t i = 1; i <= kWritten; ++i) {
    EXPECT_EQ(frontier.extend(PartitionId(i), kFirstGeneration, i - 1), i - 1);
  }
  EXPECT_EQ(frontier.extend(PartitionId(990), kFirstGeneration, 990), kWritten);
  EXPECT_EQ(frontier.extend(PartitionId(990), Generation(0), 990), 990U);

  Bytes bytes;
  encode(frontier, bytes);
  for (std::size_t size = 0; size <= bytes.size(); ++size) {
    Reader reader(ByteView(bytes).substr(0, size));
    Frontier decoded;
    EXPECT_EQ(decode(reader, decoded) && decoded == frontier, size == bytes.size());
  }
}

TEST(Frontiers, TheOldestOneMakesRoomAtTheLimit) {
  Self self({}, {}, {});
  const auto origin = [](std::uint64_t i) { return ReplicaId{NodeId(2), Incarnation(i)}; };
  for (std::uint64_t i = 0; i <= kFrontiers; ++i) {
    self.frontiers.learn({origin(i), 1, 0, {}});
  }
  EXPECT_EQ(self.frontiers.find(origin(0)), nullptr);
  EXPECT_NE(self.frontiers.find(origin(1)), nullptr);
  EXPECT_NE(self.frontiers.find(origin(kFrontiers)), nullptr);
}

}  // namespace
}  // namespace kvorum::dynamo::test::frontier_test
