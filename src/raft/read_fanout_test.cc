// Which followers a ReadIndex round asks.
#include "raft/read_fanout.h"

#include <gtest/gtest.h>

#include "raft/test_cluster.h"

namespace kvorum::raft::read_fanout_test {
namespace {

class ReadSeries : public testing::Test {
 protected:
  ReadSeries() {
    cluster.elect(1);
    cluster.run_for(1s);
    cluster.run_for(next_heartbeat(cluster.now().mono, 50ms) - cluster.now().mono + 1ms);
    cluster.on_deliver = [this](const Message& message, bool) {
      if (message.type == MessageType::kHeartbeat) {
        asked.push_back(message.to.value());
      }
    };
    while (tag <= ReadFanout::kFullRounds) {
      read();
    }
  }

  void read() {
    asked.clear();
    cluster.read(1, ++tag);
    cluster.drain(1);
    cluster.settle();
  }
  bool is_confirmed() { return cluster.node(1).reads.contains(tag); }

  test::Cluster cluster{test::ClusterSetup{.voters = {1, 2, 3, 4, 5}}};
  std::vector<unsigned> asked;
  std::uint64_t tag = 0;
};

TEST_F(ReadSeries, AsksOnlyAMajorityUntilItPauses) {
  EXPECT_TRUE(is_confirmed());
  EXPECT_EQ(asked.size(), 2U);
  cluster.run_for(2 * ReadFanout::kTimeout);
  EXPECT_EQ(asked.size(), 2U);
  read();
  EXPECT_EQ(asked.size(), 4U);
}

TEST_F(ReadSeries, WaitsOnlyOnceForASilentFollower) {
  cluster.isolate(asked.front());
  read();
  EXPECT_FALSE(is_confirmed());
  cluster.run_for(ReadFanout::kTimeout + 1ms);
  while (tag < 4 * ReadFanout::kFullRounds) {
    ASSERT_TRUE(is_confirmed()) << tag;
    read();
  }
}

TEST_F(ReadSeries, StillAnnouncesACommitToAllVoters) {
  ASSERT_TRUE(cluster.propose(1, "x"));
  cluster.drain(1);
  cluster.settle();
  read();
  for (const unsigned id : {2U, 3U, 4U, 5U}) {
    EXPECT_EQ(cluster.raft(id).commit(), cluster.raft(1).last_index());
  }
}

}  // namespace
}  // namespace kvorum::raft::read_fanout_test
