// Which log has a write when it is acknowledged, and what an orderly stop does to requests.
#include <gtest/gtest.h>

#include "dynamo/limits.h"
#include "dynamo/test_cluster.h"

namespace kvorum::dynamo::test::durability_test {
namespace {

class Logging : public testing::Test {
 protected:
  Logging() {
    cluster_.run_for(2s);
    cluster_.store_bounds(1);
  }

  void pause_disks() {
    for (auto& [id, node] : cluster_.nodes()) {
      node.disk_paused = true;
    }
  }
  void finish_disk(unsigned id) {
    cluster_.finish_writes(id);
    cluster_.settle();
  }
  void kill(unsigned id) { cluster_.crash(id, cluster_.node(id).written.size()); }
  bool is_done(unsigned id, std::uint64_t ticket) {
    const auto* result = cluster_.result(id, ticket);
    return result != nullptr && result->ended == Ended::kDone;
  }

  Cluster cluster_{{.nodes = 4, .interval = 60s}};  // node 4 has no replica
};

TEST_F(Logging, AWriteWaitsForItsCoordinatorsLogAndSurvivesTheProcess) {
  cluster_.isolate(1);
  pause_disks();
  const auto ticket = cluster_.put(1, "k", "v");
  EXPECT_EQ(cluster_.result(1, ticket), nullptr);
  ASSERT_EQ(cluster_.node(1).queue.size(), 1u);
  EXPECT_FALSE(cluster_.node(1).queue.front().must_sync);
  cluster_.write_disk(1);
  EXPECT_TRUE(is_done(1, ticket));
  kill(1);
  cluster_.start(1);
  EXPECT_EQ(cluster_.at(1, "k"), "v");
}

// As with a long MSET, or a pipeline of shorter ones.
TEST_F(Logging, WritesThatWaitOnlyForTheLogDoNotOverloadTheNode) {
  cluster_.isolate(1);
  pause_disks();
  for (std::size_t i = 0; i < kRequests; ++i) {
    WriteRequest request;
    request.partition = kPartition;
    request.ticket = kRequests + i;
    request.key = "many";
    cluster_.core(1).write(std::move(request), cluster_.now(1));
  }
  EXPECT_TRUE(cluster_.core(1).has_requests());
  const auto ticket = cluster_.put(1, "k", "v");
  EXPECT_TRUE(cluster_.core(1).has_requests());
  EXPECT_TRUE(is_done(1, cluster_.get(1, "many", 1)));
  finish_disk(1);
  EXPECT_TRUE(is_done(1, ticket));
}

TEST_F(Logging, AnotherReplicaCountsOnceItsLogHasTheWrite) {
  pause_disks();
  const auto ticket = cluster_.put(1, "k", "v", 2);
  finish_disk(1);
  EXPECT_EQ(cluster_.result(1, ticket), nullptr);
  finish_disk(2);
  EXPECT_TRUE(is_done(1, ticket));
  kill(2);
  cluster_.start(2);
  EXPECT_EQ(cluster_.at(2, "k"), "v");
}

TEST_F(Logging, AForwardedWriteWaitsForALog) {
  pause_disks();
  const auto ticket = cluster_.put(4, "k", "v");
  cluster_.settle();
  EXPECT_EQ(cluster_.result(4, ticket), nullptr);
  for (unsigned id = 1; id <= 3; ++id) {
    finish_disk(id);
  }
  EXPECT_TRUE(is_done(4, ticket));
}

TEST_F(Logging, AnotherReplicasLogStandsInForASlowOne) {
  cluster_.cut(1, 3);
  cluster_.node(1).disk_paused = true;
  const auto ticket = cluster_.put(1, "k", "v");
  cluster_.run_for(Options().request_timeout / 2);
  EXPECT_TRUE(is_done(1, ticket));
  kill(2);
  cluster_.start(2);
  EXPECT_EQ(cluster_.at(2, "k"), "v");
}

TEST_F(Logging, AGroupHasOneResultOnceAnotherReplicaHasLoggedAllOfIt) {
  constexpr std::uint64_t kTicket = 1000;
  cluster_.node(1).disk_paused = true;
  for (const auto* key : {"a", "b"}) {
    WriteRequest request;
    request.ticket = kTicket;
    request.partition = kPartition;
    request.key = key;
    request.value = "v";
    ASSERT_NE(cluster_.core(1).write_in_group(request, cluster_.now(1)), nullptr);
  }
  cluster_.run_for(Options().request_timeout / 8);
  EXPECT_EQ(cluster_.result(1, kTicket), nullptr);
  cluster_.run_for(Options().request_timeout / 4);
  ASSERT_TRUE(is_done(1, kTicket));
  EXPECT_EQ(cluster_.result(1, kTicket)->acks, 1U);
  kill(2);
  cluster_.start(2);
  EXPECT_EQ(cluster_.at(2, "a") + cluster_.at(2, "b"), "vv");
}

TEST_F(Logging, AWriteThatNoLogTakesHasAnUnknownOutcome) {
  pause_disks();
  const auto ticket = cluster_.put(1, "k", "v");
  cluster_.run_for(Options().request_timeout + 10ms);
  ASSERT_NE(cluster_.result(1, ticket), nullptr);
  EXPECT_EQ(cluster_.result(1, ticket)->ended, Ended::kUnknown);
  EXPECT_FALSE(cluster_.core(1).has_requests());
}

TEST_F(Logging, AStandInAloneAcknowledgesNothing) {
  cluster_.isolate(2);
  cluster_.isolate(3);
  cluster_.node(1).disk_paused = true;
  cluster_.core(1).set_disk_state(DiskState::kOverdue);
  WriteRequest request;
  request.key = "k";
  request.sloppy = true;
  const auto ticket = cluster_.write(1, request);
  cluster_.settle();
  EXPECT_EQ(cluster_.result(1, ticket), nullptr);
  finish_disk(1);
  EXPECT_TRUE(is_done(1, ticket));
}

TEST_F(Logging, AReadWaitsUntilWhatItWritesBackIsInTheLog) {
  cluster_.isolate(3);
  cluster_.loses = [](const Message& message) { return message.type == MessageType::kRows; };
  cluster_.put_now(1, "k", "v");
  cluster_.node(2).disk_paused = true;
  const auto ticket = cluster_.get(2, "k", 2);
  cluster_.settle();
  EXPECT_EQ(cluster_.result(2, ticket), nullptr);
  finish_disk(2);
  EXPECT_TRUE(is_done(2, ticket));
}

TEST_F(Logging, AStoppingReplicaSendsForwardedWritesToTheOthers) {
  cluster_.core(1).begin_stop();
  cluster_.core(2).begin_stop();
  for (int i = 0; i < 10; ++i) {
    const auto ticket = cluster_.put(4, "k", "v");
    cluster_.settle();
    ASSERT_TRUE(is_done(4, ticket));
    EXPECT_EQ(cluster_.result(4, ticket)->coordinator, NodeId(3));
  }
  cluster_.core(3).begin_stop();
  const auto ticket = cluster_.put(4, "k", "w");
  cluster_.settle();
  ASSERT_NE(cluster_.result(4, ticket), nullptr);
  EXPECT_EQ(cluster_.result(4, ticket)->ended, Ended::kRefused);
}

}  // namespace
}  // namespace kvorum::dynamo::test::durability_test
