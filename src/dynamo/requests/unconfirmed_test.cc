// A lost write ends a session only if a client may have been told of it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "dynamo/test_session.h"

namespace kvorum::dynamo::test::unconfirmed_test {
namespace {

using testing::HasSubstr;

constexpr PartitionId kOther(2);

ClusterSetup two_partitions() {
  ClusterSetup setup;
  setup.nodes = 5;
  setup.partitions = 2;
  setup.placed = {{2, {1, 4, 5}}};
  setup.causal = true;
  setup.w = 2;
  return setup;
}

// Only node 1 has "pending". Its later write "acknowledged", in another partition, is everywhere.
class UnconfirmedWrite : public testing::Test {
 protected:
  UnconfirmedWrite() {
    cluster.run_for(2s);
    EXPECT_EQ(cluster.put_now(1, "key", "old", 2), "old");
    cluster.loses = [this](const Message& message) {
      if (message.from == NodeId(1) && message.partition == kPartition && message.to == NodeId(2)) {
        withheld_from_2.push_back(message);
      }
      return message.from == NodeId(1) && message.partition == kPartition &&
             message.to <= NodeId(3);
    };
    EXPECT_EQ(Session(cluster).put(1, "key", "pending"), "waits");
    EXPECT_EQ(Session(cluster).put(1, "later", "acknowledged", kOther), "acknowledged");
  }

  void destroy(unsigned id) {
    cluster.crash(id);
    cluster.wipe(id);
    cluster.loses = nullptr;
    cluster.start(id);
    rest(cluster);
  }

  // Node 2 gets "pending" after all, and node 1 crashes before its frontier reports that.
  void replicate_and_crash() {
    for (const Message& message : withheld_from_2) {
      cluster.deliver(message);
    }
    cluster.crash(1);
  }

  void remove_origin() {
    auto& config = cluster.config();
    config.replicas = {NodeId(2), NodeId(3)};
    config.former = config.skipped = {NodeId(1)};
    ++config.placement;
    cluster.configure();
  }

  std::vector<Message> withheld_from_2;
  Cluster cluster{two_partitions()};
  Session session{cluster};
};

TEST_F(UnconfirmedWrite, EndsNoSessionIfNobodyHasReadIt) {
  destroy(1);
  EXPECT_EQ(session.get(4, "later", kOther), "acknowledged");
  EXPECT_EQ(session.get(4, "key"), "old");
  EXPECT_EQ(session.get(2, "key"), "old");
  EXPECT_EQ(session.put(2, "key", "new"), "new");
}

TEST_F(UnconfirmedWrite, EndsNoSessionIfItsOriginIsRemovedAndASecondReplicaHasIt) {
  replicate_and_crash();
  EXPECT_EQ(session.get(4, "later", kOther), "acknowledged");
  remove_origin();
  EXPECT_EQ(session.get(3, "key"), "pending");
}

TEST_F(UnconfirmedWrite, IsReportedIfItsOriginIsRemovedAndASecondReplicaHasLostIt) {
  replicate_and_crash();
  EXPECT_EQ(session.get(2, "key"), "pending");
  destroy(2);
  remove_origin();
  EXPECT_THAT(session.get(3, "key"), HasSubstr("were lost"));
  EXPECT_EQ(Session(cluster).get(3, "key"), "old");
}

TEST_F(UnconfirmedWrite, EndsTheSessionThatHasReadItIfItsOriginIsRemoved) {
  EXPECT_EQ(session.get(1, "key"), "pending");
  cluster.crash(1);
  remove_origin();
  EXPECT_THAT(session.get(2, "key"), HasSubstr("were lost"));
}

TEST_F(UnconfirmedWrite, EndsTheSessionThatHasReadItOnItsOrigin) {
  EXPECT_EQ(session.get(1, "key"), "pending");
  destroy(1);
  EXPECT_THAT(session.get(2, "key"), HasSubstr("were lost"));
}

TEST_F(UnconfirmedWrite, EndsTheSessionThatHasReadItThroughAnotherNode) {
  EXPECT_EQ(session.get(4, "later", kOther), "acknowledged");
  EXPECT_EQ(session.get(4, "key"), "pending");
  destroy(1);
  EXPECT_THAT(session.get(2, "key"), HasSubstr("were lost"));
}

TEST_F(UnconfirmedWrite, EndsTheSessionThatHasReadItAfterACleanRestart) {
  cluster.stop(1);
  cluster.isolate(1);
  cluster.start(1);
  EXPECT_EQ(session.get(1, "key"), "pending");
  cluster.crash(1);
  cluster.wipe(1);
  cluster.heal();
  cluster.loses = nullptr;
  cluster.start(1);
  rest(cluster);
  EXPECT_THAT(session.get(2, "key"), HasSubstr("were lost"));
}

TEST_F(UnconfirmedWrite, IsReportedIfAReplicaThatCouldHaveAcknowledgedItHasCrashedToo) {
  cluster.crash(1);
  destroy(2);
  cluster.wipe(1);
  cluster.start(1);
  rest(cluster);
  EXPECT_EQ(session.get(4, "later", kOther), "acknowledged");
  EXPECT_THAT(session.get(3, "key"), HasSubstr("were lost"));
}

TEST_F(UnconfirmedWrite, IsNotRuledOutWhileAReplicaIsUnreachable) {
  cluster.isolate(2);
  destroy(1);
  EXPECT_EQ(session.get(4, "later", kOther), "acknowledged");
  EXPECT_THAT(session.get(3, "key"), HasSubstr("retry later"));
}

TEST(ExposedWrite, EndsNoSessionIfAnotherReplicaHasIt) {
  Cluster cluster(two_partitions());
  cluster.run_for(2s);
  cluster.loses = [](const Message& message) { return message.type == MessageType::kRowsDone; };
  EXPECT_EQ(Session(cluster).put(1, "key", "pending"), "waits");
  Session session(cluster);
  EXPECT_EQ(session.get(1, "key"), "pending");
  cluster.settle();
  cluster.crash(1);
  cluster.loses = nullptr;
  EXPECT_EQ(session.get(2, "key"), "pending");
}

}  // namespace
}  // namespace kvorum::dynamo::test::unconfirmed_test
