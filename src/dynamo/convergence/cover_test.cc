// What replicas know that they have (cover.cc), and reads of sessions that lean on it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "dynamo/test_session.h"

namespace kvorum::dynamo::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

TEST(Cover, ASessionReadsItsWriteWhereTheRowHasNotArrived) {
  Cluster cluster(slow());
  calm(cluster);
  Session session(cluster);
  session.put(1, "k", "old");
  cluster.settle();
  session.put(1, "k", "new");  // it is still queued at node 1
  EXPECT_EQ(cluster.at(2, "k"), "old");
  EXPECT_EQ(session.get(2, "k"), "new");
  EXPECT_THAT(session.asked, ElementsAre(NodeId(1)));
}

TEST(Cover, NobodyIsAskedWhenTheRowsHaveArrived) {
  Cluster cluster(slow(2));
  calm(cluster);
  Session session(cluster);
  for (int i = 0; i < 5; ++i) {
    session.put(1, "k", std::to_string(i));
    session.put(1, "other", "of another partition", PartitionId(2));
    cluster.settle();
    EXPECT_NE(cluster.core(2).read_here(kPartition, "k", true, &session.token.seen), nullptr);
    EXPECT_NE(cluster.core(3).read_here(kPartition, "k", true, &session.token.seen), nullptr);
  }
  EXPECT_EQ(session.get(3, "k"), "4");
  EXPECT_THAT(session.asked, ElementsAre());
}

// A later message says nothing of one that was lost, of whatever partition.
TEST(Cover, ALostMessageIsMissedUntilARoundHasMendedIt) {
  Cluster cluster(slow(2));
  calm(cluster);
  Session session(cluster);
  session.put(1, "k", "lost");
  cluster.depart();
  cluster.lose(MessageType::kRows, 2);
  cluster.settle();
  const auto missed = session.token.seen;
  session.put(1, "other", "arrives", PartitionId(2));
  cluster.settle();
  session.put(1, "next", "arrives");
  cluster.settle();
  EXPECT_EQ(cluster.at(2, "k"), "nothing");
  EXPECT_EQ(cluster.at(2, "next"), "arrives");
  EXPECT_FALSE(cluster.core(2).cover(kPartition).covers(missed));
  EXPECT_TRUE(cluster.core(3).cover(kPartition).covers(missed));
  EXPECT_EQ(session.get(2, "k"), "lost");
  EXPECT_THAT(session.asked, ElementsAre(NodeId(1)));

  cluster.loses = nullptr;
  cluster.run_for(25s);
  EXPECT_TRUE(cluster.core(2).cover(kPartition).covers(session.token.seen));
  session.put(1, "k", "again");
  cluster.settle();
  EXPECT_EQ(session.get(2, "k"), "again");
  EXPECT_THAT(session.asked, ElementsAre());
}

// Both leave in one turn; the first one to arrive does not vouch for the other.
TEST(Cover, AMessageSaysNothingOfTheNextOneOfItsTurn) {
  Cluster cluster(slow(2));
  calm(cluster);
  Session session(cluster);
  session.put(1, "k", "arrives");
  session.put(1, "other", "lost", PartitionId(2));
  cluster.loses = [](const Message& message) {
    return message.type == MessageType::kSync ||
           (message.type == MessageType::kRows && message.partition == PartitionId(2));
  };
  cluster.settle();
  EXPECT_EQ(cluster.at(2, "k"), "arrives");
  EXPECT_EQ(session.get(2, "other", PartitionId(2)), "lost");
  EXPECT_THAT(session.asked, ElementsAre(NodeId(1)));
}

TEST(Cover, ANodeThatWasCutOffKnowsWhatItMissed) {
  Cluster cluster(slow());
  calm(cluster);
  Session session(cluster);
  cluster.cut(1, 2);
  session.put(1, "k", "hinted");
  cluster.settle();
  cluster.loses = [](const Message& message) {
    return message.type == MessageType::kSync ||
           (message.type == MessageType::kRows && message.to == NodeId(2) && message.id != 0);
  };
  cluster.heal();
  session.put(1, "next", "arrives");
  cluster.settle();
  EXPECT_EQ(cluster.at(2, "next"), "arrives");
  EXPECT_EQ(session.get(2, "k"), "hinted");
}

// Node 3 has it, too, and says so.
TEST(Cover, AnotherReplicaCanVouchForAMakerThatIsAway) {
  Cluster cluster(slow());
  calm(cluster);
  Session session(cluster);
  cluster.cut(1, 2);
  session.put(1, "k", "v");
  cluster.settle();
  cluster.isolate(1);
  EXPECT_EQ(session.get(2, "k"), "v");
  EXPECT_THAT(session.asked, ElementsAre(NodeId(3)));
}

// What node 1 sends to node 2 and back arrives 50 ms late.
class SlowLink {
 public:
  explicit SlowLink(Cluster& cluster) : cluster_(cluster) {}

  // How long it takes until the request is answered.
  Duration wait_for(unsigned id, std::uint64_t ticket) {
    Duration passed{};
    while (cluster_.result(id, ticket) == nullptr && passed < 1s) {
      pass(1ms);
      passed += 1ms;
    }
    return passed;
  }
  void pass(Duration duration) {
    auto& network = cluster_.network();
    for (std::size_t i = 0; i < network.size();) {
      if (network[i].from != NodeId(3) && network[i].to != NodeId(3)) {
        late_.emplace_back(now_ + 50ms, std::move(network[i]));
        network.erase(network.begin() + static_cast<std::ptrdiff_t>(i));
      } else {
        cluster_.deliver_at(i);
      }
    }
    cluster_.pass(duration);
    now_ += duration;
    for (; !late_.empty() && late_.front().first <= now_; late_.pop_front()) {
      cluster_.deliver(late_.front().second);
    }
    for (unsigned id = 1; id <= 3; ++id) {
      cluster_.tick(id);
    }
  }

 private:
  Cluster& cluster_;
  Duration now_{};
  std::deque<std::pair<Duration, Message>> late_;
};

TEST(Cover, ASlowLinkHoldsUpOnlyWhoHasSeenWhatIsOnIt) {
  Cluster cluster(slow());
  calm(cluster);
  SlowLink link(cluster);
  Session writes(cluster), other(cluster);
  other.put(3, "k", "old");
  cluster.settle();
  writes.put(1, "k", "new");
  link.pass(5ms);
  const auto read = [&](const Session& session, std::uint64_t ticket) {
    cluster.core(2).read({ticket, kPartition, "k", 1, session.token.seen}, cluster.now(2));
    cluster.drain(2);
    const auto waited = link.wait_for(2, ticket);
    EXPECT_NE(cluster.result(2, ticket), nullptr);
    return std::pair(waited, cluster.show(2, *cluster.result(2, ticket)));
  };
  EXPECT_EQ(read(other, 1'000'001), std::pair(Duration(), std::string("old")));
  const auto [waited, value] = read(writes, 1'000'002);
  EXPECT_EQ(value, "new");
  EXPECT_GT(waited, Duration());
  EXPECT_LE(waited, 102ms);  // there and back
  EXPECT_EQ(read(other, 1'000'003), std::pair(Duration(), std::string("new")));
}

TEST(Cover, AReadThatNobodyCanServeNamesWhoIsMissing) {
  Cluster cluster(slow());
  calm(cluster);
  Session session(cluster);
  cluster.isolate(1);
  session.put(1, "k", "v");
  cluster.settle();
  EXPECT_THAT(session.get(2, "k"),
              HasSubstr("writes of node 1 that no reachable replica is known to have"));
  cluster.loses = nullptr;
  cluster.heal();
  cluster.settle();
  EXPECT_EQ(session.get(2, "k"), "v");
}

TEST(Cover, ANodeWithoutAReplicaAsksUntilAllIsCovered) {
  ClusterSetup setup = slow();
  setup.nodes = 4;
  Cluster cluster(setup);
  calm(cluster);
  for (int i = 0; i < 20; ++i) {
    Session session(cluster);
    const auto value = std::to_string(i);
    session.put(2, "k", value);
    EXPECT_EQ(session.get(4, "k"), value);
  }
}

// Node 2's clock is behind: its stamp alone would lose.
TEST(Cover, ASessionsWriteWinsOverAllThatItHasSeen) {
  for (const unsigned coordinator : {2U, 4U}) {  // the latter holds no replica
    ClusterSetup setup = slow();
    setup.nodes = 4;
    Cluster cluster(setup);
    calm(cluster);
    cluster.node(1).clock_ms = 400;
    Session session(cluster);
    session.put(1, "k", "first");
    if (coordinator == 4) {
      cluster.cut(4, 1);
      cluster.cut(4, 3);
    }
    session.put(coordinator, "k", "second");
    cluster.settle();
    EXPECT_EQ(cluster.at(1, "k"), "second");
    EXPECT_EQ(cluster.at(3, "k"), "second");
  }
}

TEST(Token, HasOneShortText) {
  Token token;
  EXPECT_EQ(to_text(token), "0-");
  token.stamp = HybridTime::at(WallMs(1'800'000'000'000), 65'535);
  for (unsigned node = 1; node <= 3; ++node) {
    token.seen.add({{NodeId(node), Incarnation(~std::uint64_t{0} - node)}, 1'000'000'000'000});
  }
  const auto text = to_text(token);
  EXPECT_LT(text.size(), 130U);
  EXPECT_EQ(parse_token(text), token);
  for (const auto* other : {"", "-", "0", "00-", "0x1-", "1-0", "-1-", "1 -", "1-zz"}) {
    EXPECT_FALSE(parse_token(other)) << other;
  }
  EXPECT_FALSE(parse_token(text.substr(0, text.size() - 1)));
  EXPECT_FALSE(parse_token(text + "0"));
}

// A node whose clock is behind does not show a value again that the session has seen expire.
TEST(Token, KeepsTheTimeAtWhichSomethingHadExpired) {
  Row row;
  row.siblings.push_back(
      {{{NodeId(1), Incarnation(1)}, 5}, HybridTime::at(WallMs(100)), false, WallMs(200), "v"});
  Token token;
  token.note(row, WallMs(199));
  EXPECT_EQ(token.clock(WallMs(150)), WallMs(150));
  token.note(row, WallMs(200));
  EXPECT_EQ(token.clock(WallMs(150)), WallMs(200));
  EXPECT_EQ(token.clock(WallMs(250)), WallMs(250));
}

}  // namespace
}  // namespace kvorum::dynamo::test
