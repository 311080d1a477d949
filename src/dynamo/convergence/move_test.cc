// A session learns of a lost write also after a move, and long after the crash.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <utility>
#include <vector>

#include "base/test_mutant.h"
#include "dynamo/convergence/frontier.h"
#include "dynamo/convergence/history.h"
#include "dynamo/merge/test_merging.h"
#include "dynamo/test_session.h"

namespace kvorum::dynamo::test::move_test {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;

constexpr PartitionId kOther(2);

// The first partition is on nodes 1, 2 and 3, and the other one on nodes 1, 2 and 4.
ClusterSetup four_nodes() {
  auto setup = quick();
  setup.nodes = 4;
  setup.partitions = 2;
  setup.placed = {{2, {1, 2, 4}}};
  return setup;
}

class SessionLoss : public testing::Test {
 protected:
  SessionLoss() {
    cluster.run_for(2s);
    EXPECT_EQ(safe.put(1, "k", "old"), "old");
    rest(cluster);
    register_nodes({1, 2, 3, 4});
  }

  void register_nodes(const std::vector<unsigned>& ids) {
    std::vector<ReplicaId> registered;
    registered.reserve(ids.size());
    for (const unsigned id : ids) {
      registered.push_back(cluster.replica(id));
    }
    for (auto& [id, node] : cluster.nodes()) {
      node.core->set_registered(registered);
    }
  }

  // Node 1 loses the session's write, and keeps a later one in another partition.
  void lose_write() {
    cluster.loses = [](const Message& message) {
      return message.from == NodeId(1) && message.partition == kPartition;
    };
    EXPECT_EQ(session.put(1, "k", "new"), "new");
    EXPECT_EQ(session.put(1, "other", "kept", kOther), "kept");
    cluster.settle();
    restart_empty(1);
  }

  void restart_empty(unsigned id) {
    cluster.crash(id);
    cluster.wipe(id);
    cluster.loses = nullptr;
    cluster.start(id);
    rest(cluster);
  }

  // Moves the first partition.
  void move_to(std::vector<NodeId> target) {
    auto& config = cluster.config();
    config.others = std::move(target);
    for (const auto phase : {MovePhase::kCopy, MovePhase::kJoint, MovePhase::kSync,
                             MovePhase::kSwitch, MovePhase::kDrain, MovePhase::kStable}) {
      config.complete = phase == MovePhase::kCopy ? config.complete : config.placement;
      ++config.placement;
      config.phase = phase;
      if (phase == MovePhase::kSwitch) {
        std::swap(config.replicas, config.others);
        config.former = {NodeId(1)};
      } else if (phase == MovePhase::kStable) {
        config.others.clear();
        config.skipped.clear();
      }
      cluster.configure();
      rest(cluster);
    }
  }
  void move_away() { move_to({NodeId(2), NodeId(3), NodeId(4)}); }

  void expect_only_one_ends() {
    for (const unsigned id : {2U, 3U, 4U}) {
      EXPECT_EQ(session.get(id, "other", kOther), "kept") << id;
      EXPECT_THAT(session.get(id, "k"), HasSubstr("were lost")) << id;
      EXPECT_EQ(safe.get(id, "k"), "old") << id;
      EXPECT_EQ(Session(cluster).get(id, "k"), "old") << id;
    }
  }

  Cluster cluster{four_nodes()};
  Session safe{cluster};
  Session session{cluster};
};

TEST_F(SessionLoss, IsReportedAfterAMoveAwayFromANodeThatCameBack) {
  lose_write();
  register_nodes({1, 2, 3, 4});
  move_away();
  expect_only_one_ends();
}

TEST_F(SessionLoss, IsReportedWhileTheCrashedReplicaIsStillRegistered) {
  lose_write();
  move_away();
  expect_only_one_ends();
}

TEST_F(SessionLoss, IsReportedAfterAMoveAwayFromAFencedNode) {
  EXPECT_EQ(session.put(1, "other", "kept", kOther), "kept");
  rest(cluster);
  cluster.isolate(1);
  EXPECT_EQ(session.put(1, "k", "new"), "new");
  cluster.config().fenced = {cluster.replica(1)};
  cluster.config().skipped = {NodeId(1)};
  register_nodes({2, 3, 4});
  move_away();
  for (const unsigned id : {2U, 3U, 4U}) {
    EXPECT_THAT(session.get(id, "k"), HasSubstr("were lost")) << id;
    EXPECT_EQ(safe.get(id, "k"), "old") << id;
  }
}

TEST_F(SessionLoss, IsReportedAfterThePartitionHasReturned) {
  lose_write();
  register_nodes({1, 2, 3, 4});
  move_away();
  move_to({NodeId(1), NodeId(2), NodeId(3)});
  cluster.stop(2);
  cluster.start(2);
  rest(cluster);
  expect_only_one_ends();
}

TEST_F(SessionLoss, IsNotForgottenByANodeWithoutAReplica) {
  lose_write();
  cluster.run_for(60s);
  EXPECT_EQ(session.get(4, "other", kOther), "kept");
  EXPECT_THAT(session.get(4, "k"), HasSubstr("were lost"));
}

// Node 4 sees in its own partition that all writes of the crashed replica have spread.
TEST_F(SessionLoss, AReplicaThatMissedAWriteOfACrashedNodeServesNoneOfItsReaders) {
  cluster.isolate(3);
  EXPECT_EQ(Session(cluster).put(1, "k", "new"), "new");
  EXPECT_EQ(Session(cluster).put(1, "other", "kept", kOther), "kept");
  rest(cluster);
  restart_empty(1);
  cluster.run_for(60s);
  EXPECT_EQ(session.get(4, "k"), "new");
  EXPECT_THAT(session.get(3, "k"), HasSubstr("retry later"));
}

TEST_F(SessionLoss, ASurvivingWriteEndsNoNewSessionAfterTheMove) {
  cluster.loses = [](const Message& message) { return message.from == NodeId(1); };
  EXPECT_EQ(session.put(1, "k", "lost"), "lost");
  cluster.settle();
  cluster.loses = nullptr;
  EXPECT_EQ(session.put(1, "later", "kept"), "kept");
  cluster.settle();
  restart_empty(1);
  register_nodes({1, 2, 3, 4});
  move_away();
  Session fresh(cluster);
  EXPECT_EQ(fresh.get(3, "later"), "kept");  // node 3 shares no partition with node 1
  EXPECT_EQ(fresh.get(3, "k"), "old");
  EXPECT_THAT(session.get(3, "k"), HasSubstr("were lost"));
}

// Its frontier is full, and so no longer proves anything about the partition.
TEST_F(SessionLoss, LaterWritesOfAFormerOwnerCostNoRequestAndEndNoSession) {
  move_away();
  PartitionConfig alone;
  alone.replicas = {NodeId(1)};
  for (unsigned id = 3; id < kFrontierPartitions + 10; ++id) {
    alone.id = PartitionId(id);
    cluster.core(1).configure(alone, cluster.now(1));
    EXPECT_EQ(safe.put(1, "other", "v", alone.id), "v");
    cluster.core(1).remove(alone.id);
  }
  EXPECT_EQ(safe.get(3, "k"), "old");
  EXPECT_THAT(safe.asked, IsEmpty());
  rest(cluster);
  restart_empty(1);
  register_nodes({1, 2, 3, 4});
  EXPECT_EQ(safe.get(3, "k"), "old");
}

// Their tokens need no cover of node 1: it has handed its writes over.
class PartitionLoss : public SessionLoss {
 protected:
  PartitionLoss() {
    safe.token.seen.add(history_since(cluster.now(1).wall));
    move_away();
  }
};

TEST_F(PartitionLoss, EndsTheSessionsThatBeganBeforeIt) {
  for (const unsigned id : {2U, 3U, 4U}) {
    cluster.crash(id);
    cluster.wipe(id);
  }
  for (const unsigned id : {2U, 3U, 4U}) {
    cluster.start(id);
    cluster.crash(id);
    cluster.start(id);
  }
  rest(cluster);
  session.token.seen.add(history_since(cluster.now(1).wall));
  EXPECT_EQ(session.put(2, "later", "new"), "new");
  for (const unsigned id : {1U, 2U, 3U, 4U}) {
    EXPECT_THAT(safe.get(id, "k"), HasSubstr("have lost their data")) << id;
    EXPECT_EQ(session.get(id, "later"), "new") << id;
    cluster.stop(id);
    cluster.start(id);
    rest(cluster);
  }
}

TEST_F(PartitionLoss, IsNoneIfEachReplicaRefillsInTime) {
  for (const unsigned id : {2U, 3U, 4U}) {
    restart_empty(id);
  }
  EXPECT_EQ(safe.get(2, "k"), "old");
  EXPECT_THAT(safe.asked, IsEmpty());
}

// Node 3 misses a write of node 1, which then crashes. Node 4 has no replica of that partition.
void miss_write(Cluster& cluster, const std::function<void()>& write) {
  cluster.run_for(2s);
  cluster.isolate(3);
  write();
  rest(cluster);
  cluster.crash(1);
  cluster.start(1);
  cluster.run_for(60s);
}

TEST(LaggingReplica, ServesNoReaderOfAnEffectOfTheWriteThatItMissed) {
  auto setup = four_nodes();
  setup.causal = true;
  Cluster cluster(setup);
  miss_write(cluster, [&] {
    Session writer(cluster);
    EXPECT_EQ(writer.put(1, "question", "why"), "why");
    EXPECT_EQ(writer.put(1, "answer", "because", kOther), "because");
  });
  Session reader(cluster);
  EXPECT_EQ(reader.get(4, "answer", kOther), "because");
  EXPECT_THAT(reader.get(3, "question"), HasSubstr("retry later"));

  cluster.heal();
  cluster.run_for(60s);
  EXPECT_EQ(reader.get(3, "question"), "why");
  Session later(cluster);
  EXPECT_EQ(later.get(4, "answer", kOther), "because");
  EXPECT_TRUE(later.token.seen.empty()) << "the crashed replica is closed";
  cluster.on_send = [](const Message& message) { EXPECT_NE(message.type, MessageType::kRead); };
  rest(cluster);
}

TEST(LaggingReplica, ServesNoReaderOfAMergedWriteThatItMissed) {
  auto setup = merging(4);
  setup.partitions = 2;
  setup.placed = four_nodes().placed;
  MergingCluster cluster(setup);
  miss_write(cluster, [&] {
    cluster.run(1, "incr 1");
    auto other = MergingCluster::write_of("incr 1");
    other.partition = kOther;
    cluster.outcome(1, cluster.write(1, other));
  });
  const auto ticket = cluster.read(4, MergingCluster::read_of("all"));
  EXPECT_EQ(cluster.outcome(4, ticket), "1");
  Token token;
  cluster.core(4).note_read(cluster.result(4, ticket)->row, true, cluster.now(4).wall, token);
  auto again = MergingCluster::read_of("all");
  again.since = token.seen;
  EXPECT_THAT(cluster.outcome(3, cluster.read(3, again)), HasSubstr("retry later"));
}

}  // namespace
}  // namespace kvorum::dynamo::test::move_test
