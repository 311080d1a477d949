// A policy change is in force on all nodes when its transition ends, and the transition ends by
// itself after faults.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "model/cluster/meta.h"
#include "node/control/transitions/message.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node::transition_test {
namespace {

using testing::HasSubstr;
using testing::Not;

constexpr Duration kFenceAfter = 40s;

class Transitions : public testing::Test {
 protected:
  explicit Transitions(std::size_t nodes = 3) : cluster_(nodes, 1, tune) {
    cluster_.wait_leader();
    cluster_.run_for(5s);  // the first anti-entropy rounds
    leader_ = cluster_.node(1).node->group(kMetaPartition)->leader().value();
    follower_ = leader_ % 3 + 1;
    other_ = follower_ % 3 + 1;
  }

  static void tune(Options& options) {
    options.fence_after = kFenceAfter;
    options.sync_idle_interval = 1000s;
  }
  KeyspaceTable table(std::uint32_t at) {
    const auto stored = cluster_.node(at).node->machine(kMetaPartition)->get(kKeyspacesRowKey);
    return decode_keyspaces(stored.value_or(Bytes())).value_or(KeyspaceTable());
  }
  bool is_open(std::uint32_t at) { return has_transition(table(at)); }
  bool ends(std::uint32_t at, Duration limit = 20s) {
    return cluster_.run_until([&] { return !is_open(at); }, limit);
  }
  // Returns once the node has applied the change. The client is gone by then.
  void begin(std::uint32_t at, const std::string& command) {
    const auto conn = cluster_.connect(at);
    cluster_.send(at, conn, words(command));
    ASSERT_TRUE(cluster_.run_until([&] { return is_open(at); }));
    cluster_.node(at).node->disconnect(conn);
  }
  std::string in_fast(std::uint32_t at, const std::string& command) {
    return TestClient(cluster_, at).ask(command);
  }
  std::uint64_t records(std::uint32_t at) {
    return cluster_.node(at).node->leaderless()->stats().rows;
  }
  // Acknowledged at w=1, while the copies for the other nodes are lost unnoticed.
  void write_alone(std::uint32_t at) {
    TestClient client(cluster_, at);
    cluster_.isolate(at);
    ASSERT_EQ(client.ask("SET k v"), "OK");
    cluster_.run_for(20ms);
    cluster_.heal();
    cluster_.run_for(200ms);
    ASSERT_EQ(records(1) + records(2) + records(3), 1u);
  }
  void restart_isolated(std::uint32_t id) {
    cluster_.crash(id);
    cluster_.isolate(id);
    cluster_.start(id);
  }

  TestCluster cluster_;
  std::uint32_t leader_ = 0;  // of group 0
  std::uint32_t follower_ = 0;
  std::uint32_t other_ = 0;
};

TEST_F(Transitions, AWriteAtTheOldWIsVisibleAtTheNewR) {
  ASSERT_NO_FATAL_FAILURE(write_alone(other_));
  ASSERT_EQ(cluster_.ask(follower_, "KV.KEYSPACE ALTER fast w=3 r=1"), "OK");
  for (const std::uint32_t id : {1u, 2u, 3u}) {
    EXPECT_EQ(records(id), 1u) << "node " << id;
  }
  EXPECT_EQ(in_fast(leader_, "GET k"), "\"v\"");
}

TEST_F(Transitions, EndWithoutWaitingForATimer) {
  ASSERT_EQ(cluster_.ask(leader_, "KV.KEYSPACE ALTER main level=eventual"), "OK");
  for (const auto* change : {"main level=linearizable", "fast w=1 r=3"}) {
    ASSERT_NO_FATAL_FAILURE(begin(follower_, fmt::format("KV.KEYSPACE ALTER {}", change)));
    EXPECT_TRUE(ends(follower_, 20ms)) << change;
  }
}

TEST_F(Transitions, WaitForAMemberThatIsDownAndForItsWrites) {
  ASSERT_NO_FATAL_FAILURE(write_alone(other_));
  cluster_.crash(other_);
  EXPECT_THAT(cluster_.ask(follower_, "KV.KEYSPACE ALTER fast w=3"), HasSubstr("UNKNOWN"));
  EXPECT_THAT(cluster_.ask(follower_, "INFO topology"), HasSubstr("transition=yes"));
  EXPECT_THAT(cluster_.node(leader_).notes,
              HasSubstr(fmt::format(
                  "'fast': a policy change waits for these nodes to store it: {}\n", other_)));
  cluster_.start(other_);
  ASSERT_TRUE(ends(follower_));
  EXPECT_EQ(records(leader_) + records(follower_), 2u);
  EXPECT_THAT(cluster_.ask(follower_, "INFO topology"), Not(HasSubstr("transition=")));
}

TEST_F(Transitions, AFenceEndsOnlyThoseOfLeaderlessKeyspaces) {
  ASSERT_EQ(cluster_.ask(leader_, "KV.KEYSPACE ALTER main level=eventual"), "OK");
  cluster_.crash(other_);
  EXPECT_THAT(cluster_.ask(leader_, "KV.KEYSPACE ALTER main level=default"), HasSubstr("UNKNOWN"));
  EXPECT_THAT(cluster_.ask(leader_, "KV.KEYSPACE ALTER fast w=3"), HasSubstr("UNKNOWN"));
  ASSERT_TRUE(cluster_.run_until([&] { return !table(leader_).find(ByteView("fast"))->transition; },
                                 2 * kFenceAfter));
  EXPECT_THAT(cluster_.ask(leader_, "KV.STATUS"), HasSubstr("fenced:yes"));
  cluster_.run_for(1s);
  EXPECT_TRUE(table(leader_).find(ByteView("main"))->transition.has_value());
  cluster_.start(other_);
  EXPECT_TRUE(ends(leader_));
}

TEST_F(Transitions, EndWhenTheMissingMemberIsRemoved) {
  ASSERT_NO_FATAL_FAILURE(write_alone(follower_));
  cluster_.crash(other_);
  ASSERT_NO_FATAL_FAILURE(begin(leader_, "KV.KEYSPACE ALTER fast w=2"));
  EXPECT_FALSE(ends(leader_, 1s));
  ASSERT_EQ(cluster_.ask(leader_, fmt::format("KV.MEMBERS REMOVE {} FORCE", other_)), "OK");
  ASSERT_TRUE(ends(leader_));
  EXPECT_EQ(records(leader_), 1u);
}

TEST_F(Transitions, AreRefusedForCountsThatNeedALeavingNode) {
  cluster_.send(leader_, cluster_.connect(leader_),
                words(fmt::format("KV.MEMBERS REMOVE {}", other_)));
  ASSERT_TRUE(cluster_.run_until(
      [&] { return !table(leader_).members.in_state(MemberState::kLeaving).empty(); }));
  cluster_.crash(other_);  // the move waits for it
  cluster_.run_for(1s);
  ASSERT_EQ(table(leader_).find(ByteView("fast"))->n, 3);
  for (const auto* change : {"KV.KEYSPACE ALTER fast w=3", "KV.KEYSPACE ALTER fast r=3",
                             "KV.KEYSPACE ALTER fast level=r=3", "KV.POLICY SET fast a w=3"}) {
    EXPECT_THAT(cluster_.ask(leader_, change), HasSubstr("only 2 will be left")) << change;
  }
  EXPECT_FALSE(is_open(leader_));
  ASSERT_NO_FATAL_FAILURE(begin(leader_, "KV.KEYSPACE ALTER fast level=all"));
}

TEST_F(Transitions, DoNotWaitForANewNodeThatHasNeverStarted) {
  const auto reply = cluster_.ask(leader_, "KV.MEMBERS ADD host4 1 2");
  ASSERT_NE(table(leader_).members.find(NodeId(4)), nullptr) << reply;
  EXPECT_EQ(cluster_.ask(leader_, "KV.KEYSPACE ALTER fast w=2"), "OK");
}

TEST_F(Transitions, WaitForEveryDiskAndSurviveAFailover) {
  ASSERT_NO_FATAL_FAILURE(write_alone(follower_));
  cluster_.node(other_).disk_held = true;
  ASSERT_NO_FATAL_FAILURE(begin(follower_, "KV.KEYSPACE ALTER fast w=3"));
  EXPECT_FALSE(ends(follower_, 100ms));
  cluster_.crash(leader_);
  cluster_.node(other_).disk_held = false;
  EXPECT_FALSE(ends(follower_, 5s)) << "the old leader is a member";
  cluster_.start(leader_);
  ASSERT_TRUE(ends(follower_));
  EXPECT_EQ(records(1) + records(2) + records(3), 3u);
}

TEST_F(Transitions, SurviveFlushAndDrop) {
  cluster_.crash(other_);
  ASSERT_NO_FATAL_FAILURE(begin(leader_, "KV.KEYSPACE ALTER fast w=2"));
  ASSERT_EQ(cluster_.ask(leader_, "KV.KEYSPACE DROP fast"), "OK");
  ASSERT_EQ(cluster_.ask(leader_, "KV.KEYSPACE CREATE fast leaderless"), "OK");
  ASSERT_NO_FATAL_FAILURE(begin(leader_, "KV.KEYSPACE ALTER fast w=2"));
  cluster_.start(other_);
  cluster_.node(other_).disk_held = true;  // it is reachable, and keeps the transition open
  cluster_.run_for(500ms);
  ASSERT_TRUE(in_fast(leader_, "FLUSHDB").starts_with("-UNKNOWN the change is committed"));
  ASSERT_EQ(in_fast(leader_, "SET k v"), "OK");
  ASSERT_TRUE(is_open(leader_));
  cluster_.node(other_).disk_held = false;
  ASSERT_TRUE(ends(leader_));
  EXPECT_EQ(records(other_), 1u);
}

TEST_F(Transitions, AnIsolatedNodeKeepsTheStrongerPoliciesAfterARestart) {
  ASSERT_EQ(cluster_.ask(leader_, "SET k v"), "OK");
  ASSERT_EQ(cluster_.ask(leader_, "KV.KEYSPACE ALTER main level=eventual"), "OK");
  cluster_.run_for(1s);
  ASSERT_EQ(cluster_.ask(leader_, "KV.KEYSPACE ALTER fast w=2"), "OK");
  ASSERT_EQ(cluster_.ask(leader_, "KV.KEYSPACE ALTER main level=linearizable"), "OK");
  restart_isolated(other_);
  EXPECT_THAT(in_fast(other_, "SET k v"), HasSubstr("NOQUORUM"));
  EXPECT_THAT(cluster_.ask(other_, "GET k"), Not(testing::AnyOf("\"v\"", "nil")));
}

TEST_F(Transitions, FsyncCoversTheWritesBeforeIt) {
  ASSERT_EQ(cluster_.ask(leader_, "KV.KEYSPACE ALTER fast durability=interval:60s"), "OK");
  ASSERT_EQ(in_fast(other_, "SET k v"), "OK");
  ASSERT_EQ(cluster_.ask(leader_, "KV.KEYSPACE ALTER fast durability=fsync"), "OK");
  for (const std::uint32_t id : {1u, 2u, 3u}) {
    restart_isolated(id);
  }
  EXPECT_EQ(records(1) + records(2) + records(3), 3u);
}

struct SingleNodeTransitions : Transitions {
  SingleNodeTransitions() : Transitions(1) {}
};

TEST_F(SingleNodeTransitions, EndWithoutAnyPeer) {
  EXPECT_EQ(cluster_.ask(1, "KV.KEYSPACE ALTER fast durability=fsync"), "OK");
  EXPECT_FALSE(is_open(1));
}

TEST(TransitionMessages, AreDecodedOnlyIfTheyAreComplete) {
  const TransitionMessage message{TransitionStep::kReconcile, true, PartitionId(300), 7, 9,
                                  {NodeId(1), NodeId(4)}};
  const auto bytes = encode_message(message);
  EXPECT_EQ(decode_message<TransitionMessage>(bytes), message);
  EXPECT_EQ(decode_message<TransitionMessage>(bytes + "x"), std::nullopt);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_EQ(decode_message<TransitionMessage>(bytes.substr(0, size)), std::nullopt) << size;
  }
}

}  // namespace
}  // namespace kvorum::node::transition_test
