// What rows of causal keyspaces carry along, and writes that wait for it (causal.cc).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "dynamo/test_session.h"

namespace kvorum::dynamo::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

constexpr PartitionId kOther(2);

ClusterSetup causal(ClusterSetup setup) {
  setup.causal = true;
  setup.partitions = 2;
  return setup;
}

// Node 2 misses what node 1 writes next, and no read repairs it.
void miss(Cluster& cluster, Session& writer, const std::string& key, const std::string& value) {
  cluster.loses = [](const Message& message) {
    return message.type == MessageType::kSync || message.type == MessageType::kPrints;
  };
  writer.put(1, key, value);
  cluster.depart();
  cluster.lose(MessageType::kRows, 2);
  cluster.settle();
}

TEST(Causal, WhoReadsAnAnswerReadsItsQuestion) {
  for (const bool carries : {true, false}) {
    Cluster cluster(causal(slow()));
    cluster.config().causal = carries;
    cluster.configure();
    calm(cluster);
    Session asks(cluster), answers(cluster), reads(cluster);
    miss(cluster, asks, "question", "why");
    EXPECT_EQ(answers.get(3, "question"), "why");
    answers.put(3, "answer", "so", kOther);
    cluster.settle();
    EXPECT_EQ(reads.get(2, "answer", kOther), "so");
    EXPECT_EQ(reads.get(2, "question"), carries ? "why" : "-");
  }
}

// The stable cut of the answer's partition is above the question's counter, and says nothing of it.
TEST(Causal, AnAnswerNamesItsQuestionHoweverOld) {
  Cluster cluster(causal(slow()));
  calm(cluster);
  Session asks(cluster), answers(cluster), reads(cluster);
  cluster.loses = [](const Message& message) {
    return message.partition == kPartition &&
           (message.type == MessageType::kSync || message.type == MessageType::kPrints ||
            (message.type == MessageType::kRows && message.to == NodeId(2)));
  };
  asks.put(1, "question", "why");
  cluster.run_for(60s);
  EXPECT_EQ(cluster.at(2, "question"), "nothing");
  EXPECT_EQ(answers.get(3, "question"), "why");
  answers.put(3, "answer", "so", kOther);
  cluster.settle();
  EXPECT_EQ(reads.get(2, "answer", kOther), "so");
  EXPECT_EQ(reads.get(2, "question"), "why");
}

// The write names a counter of node 1 that is above that of a value which it has not seen.
TEST(Causal, AWriteBuriesNothingThatItsReplicaHasNotSeen) {
  auto setup = causal(slow());
  setup.conflict = Conflict::kSiblings;
  Cluster cluster(setup);
  calm(cluster);
  Session one(cluster), two(cluster);
  miss(cluster, one, "k", "unseen");
  one.put(1, "other", "seen", kOther);
  cluster.settle();
  EXPECT_EQ(two.get(2, "other", kOther), "seen");
  WriteRequest blind;
  blind.partition = kPartition;
  blind.key = "k";
  blind.value = "blind";
  blind.seen.emplace();
  EXPECT_EQ(two.write(2, blind), "blind|unseen");
  EXPECT_THAT(two.asked, ElementsAre(NodeId(1)));
  cluster.settle();
  EXPECT_EQ(cluster.at(1, "k"), "blind|unseen");
  EXPECT_EQ(cluster.at(3, "k"), "blind|unseen");
}

TEST(Causal, ANodeWithoutAReplicaHandsOnWhatTheSessionHasSeen) {
  auto setup = causal(slow());
  setup.nodes = 4;
  Cluster cluster(setup);
  calm(cluster);
  Session asks(cluster), answers(cluster), reads(cluster);
  miss(cluster, asks, "question", "why");
  EXPECT_EQ(answers.get(4, "question"), "why");
  EXPECT_EQ(answers.put(4, "answer", "so", kOther), "so");
  cluster.settle();
  EXPECT_EQ(reads.get(2, "answer", kOther), "so");
  EXPECT_EQ(reads.get(2, "question"), "why");
}

TEST(Causal, AWriteThatCannotCatchUpIsRefused) {
  Cluster cluster(causal(slow()));
  calm(cluster);
  Session session(cluster);
  cluster.isolate(1);
  session.put(1, "k", "v");
  cluster.settle();
  EXPECT_THAT(session.put(2, "k", "w"),
              StartsWith("refused: this session has seen writes of node 1"));
  EXPECT_EQ(cluster.at(2, "k"), "nothing");
  cluster.loses = nullptr;
  cluster.heal();
  cluster.settle();
  EXPECT_EQ(session.put(2, "k", "w"), "w");
}

// Contexts name counters of other partitions, and of a node that makes no versions here.
TEST(Causal, TombstonesGoWhateverTheirWritersHadSeen) {
  auto setup = causal(quick());
  setup.nodes = 4;
  Cluster cluster(setup);
  cluster.run_for(2s);
  Session session(cluster);
  session.token.seen.add({cluster.replica(4), 1'000'000});
  for (int i = 0; i < 10; ++i) {
    session.put(1, "elsewhere", "v", kOther);
  }
  session.put(2, "k", "v");
  cluster.settle();
  session.del(2, "k");
  ASSERT_EQ(tombstones(cluster), 1U);
  ASSERT_TRUE(cluster.run_until([&] { return tombstones(cluster) == 0; }, 20s));
  EXPECT_EQ(cluster.at(2, "k"), "nothing");

  Session reads(cluster);  // what the delete's writer had seen is not forgotten
  EXPECT_EQ(reads.get(3, "k"), "-");
  EXPECT_TRUE(reads.token.seen.covers(session.token.seen));
  Session moves(cluster);
  EXPECT_EQ(moves.get(4, "k"), "-");
  EXPECT_TRUE(moves.token.seen.covers(session.token.seen));
}

TEST(Causal, ACrashedNodesRefilledReplicaTellsOfDroppedTombstones) {
  Cluster cluster(causal(quick()));
  cluster.run_for(2s);
  Session session(cluster);
  session.put(1, "elsewhere", "v", kOther);
  session.put(2, "k", "v");
  session.del(2, "k");
  cluster.settle();
  ASSERT_TRUE(cluster.run_until([&] { return tombstones(cluster) == 0; }, 20s));
  cluster.crash(3);
  cluster.wipe(3);
  cluster.start(3);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.core(3).refilled(kPartition); }));
  Session reads(cluster);
  EXPECT_EQ(reads.get(3, "k"), "-");
  EXPECT_TRUE(reads.token.seen.covers(session.token.seen));
}

TEST(Causal, WritesThatAreGoneForGoodEndTheSession) {
  Cluster cluster(causal(quick()));
  cluster.run_for(2s);
  Session session(cluster);
  cluster.isolate(1);
  cluster.store_bounds(1);
  session.put(1, "k", "lost");
  EXPECT_THAT(session.get(2, "k"), HasSubstr("retry later"));
  cluster.crash(1);
  cluster.heal();
  cluster.start(1);
  rest(cluster);
  EXPECT_THAT(session.get(2, "k"), HasSubstr("were lost"));
  EXPECT_THAT(session.put(3, "k", "v"), HasSubstr("were lost"));
  EXPECT_EQ(Session(cluster).get(2, "k"), "-");
}

// Node 4 holds no replica; it knows what became of them from their answers alone.
TEST(Causal, ANodeWithoutAReplicaTellsWhatIsLost) {
  auto setup = causal(quick());
  setup.nodes = 4;
  Cluster cluster(setup);
  cluster.run_for(2s);
  Session session(cluster);
  cluster.isolate(1);
  cluster.store_bounds(1);
  session.put(1, "k", "lost");
  EXPECT_THAT(session.get(4, "k"), HasSubstr("retry later"));
  cluster.crash(1);
  cluster.heal();
  cluster.start(1);
  rest(cluster);
  EXPECT_THAT(session.get(4, "k"), HasSubstr("were lost"));
  EXPECT_THAT(session.put(4, "k", "v"), HasSubstr("were lost"));
}

// Node 2 has yet to hear that node 1 is another one now, so it does not know the session's writes
// for those of a later life.
TEST(Causal, WhatAnUnknownLifeHasMadeIsNotLost) {
  Cluster cluster(causal(quick()));
  cluster.run_for(2s);
  cluster.crash(1);
  cluster.isolate(1);
  cluster.start(1);
  cluster.run_for(5s);
  Session session(cluster);
  EXPECT_EQ(session.put(1, "k", "new"), "new");
  EXPECT_THAT(session.get(2, "k"), HasSubstr("retry later"));
  cluster.heal();
  cluster.settle();
  EXPECT_EQ(session.get(2, "k"), "new");
}

// The question dies with node 1. Where a stand-in may still have it, its answer's readers wait.
TEST(Causal, ALostQuestionIsWaitedForAsLongAsSomebodyMayHaveIt) {
  for (const bool everywhere : {true, false}) {
    auto setup = causal(quick());
    setup.options.hint_life = std::chrono::hours(3);
    Cluster cluster(setup);
    cluster.config().everywhere = everywhere;
    cluster.configure();
    cluster.run_for(2s);
    cluster.store_bounds(1);
    Session talks(cluster);
    cluster.loses = [](const Message& message) { return message.from == NodeId(1); };
    talks.put(1, "question", "why");
    cluster.settle();
    cluster.loses = nullptr;
    talks.put(1, "answer", "so", kOther);
    cluster.settle();
    cluster.crash(1);
    cluster.start(1);
    rest(cluster);
    Session reads(cluster);
    EXPECT_EQ(reads.get(2, "answer", kOther), "so");
    EXPECT_THAT(reads.get(2, "question"), HasSubstr("were lost"));
    cluster.run_for(120s);
    Session later(cluster);
    EXPECT_EQ(later.get(2, "answer", kOther), "so");
    EXPECT_THAT(later.get(2, "question"), HasSubstr(everywhere ? "-" : "were lost"));
    EXPECT_THAT(talks.get(2, "question"), HasSubstr("were lost")) << "who has seen it is told";
  }
}

TEST(Causal, ATokenThatNamesWhatNeverWasIsRefused) {
  Cluster cluster(causal(slow()));
  calm(cluster);
  for (const unsigned id : {1U, 2U}) {
    Session session(cluster);
    session.token.seen.add({cluster.replica(1), 1'000'000'000});
    EXPECT_THAT(session.get(id, "k"), HasSubstr("writes of node 1 that do not exist")) << id;
    EXPECT_THAT(session.put(id, "k", "v"), HasSubstr("writes of node 1 that do not exist")) << id;
  }
}

}  // namespace
}  // namespace kvorum::dynamo::test
