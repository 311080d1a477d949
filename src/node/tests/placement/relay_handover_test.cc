#include "node/base/version.h"
#include "node/features/pubsub/recent_channels.h"
#include "node/features/pubsub/relay_format.h"
#include "node/tests/forwarding_fixture.h"

namespace kvorum::node::relay_handover_test {
namespace {

class RelayHandoverTest : public ForwardingFixture {
 protected:
  void start_nodes() {
    start(6);
    place();
    origin = outsider(1);
  }
  TestClient subscribe(const std::string& channel) {
    auto one = plain(origin);
    one.ask("SUBSCRIBE " + channel);
    return one;
  }
  void publish(const std::string& channel, int number) {
    ASSERT_EQ(plain(leader(1)).ask(
                  fmt::format("EVAL redis.call('publish','{}','{}') 1 b", channel, number)),
              "nil");
  }
  bool is_closed(const TestClient& one) { return connections(origin).closed.contains(one.conn()); }
  // The numbers in the client's messages.
  std::string received(const TestClient& one) {
    std::string numbers;
    for (const auto& reply : cluster->replies(origin, one.conn())) {
      if (reply.starts_with(R"(["message")")) {
        numbers += reply[reply.size() - 3];
      }
    }
    return numbers;
  }
  void crash_leader() {
    cluster->crash(leader(1));
    cluster->run_for(5s);
  }
};

TEST_F(RelayHandoverTest, CleanStopsLoseNoMessage) {
  start_nodes();
  const auto news = subscribe("news");
  for (int number = 1; number <= 3; ++number) {
    publish("news", number);
    const auto at = leader(1);
    cluster->node(at).node->begin_shutdown(cluster->now());
    ASSERT_TRUE(cluster->run_until([&] { return cluster->node(at).node->idle(); }));
    cluster->crash(at);
    cluster->run_for(3s);
    cluster->start(at);
    cluster->run_for(1s);
  }
  publish("news", 4);
  cluster->run_for(500ms);
  EXPECT_FALSE(is_closed(news));
  EXPECT_EQ(received(news), "1234");
}

TEST_F(RelayHandoverTest, ALeadershipTransferLosesNoMessage) {
  const auto news = subscribe("news");
  int number = 0;
  for (const auto at : holders(1)) {
    publish("news", ++number);
    ASSERT_EQ(plain(at).ask("KV.LEAD"), "OK");
    cluster->run_for(500ms);
  }
  cluster->run_for(3s);
  EXPECT_FALSE(is_closed(news));
  EXPECT_EQ(received(news), "123");
}

TEST_F(RelayHandoverTest, ACrashAfterAllMessagesWereRelayedDisconnectsNobody) {
  const auto news = subscribe("news");
  publish("news", 1);
  cluster->run_for(300ms);
  crash_leader();
  publish("news", 2);
  cluster->run_for(500ms);
  EXPECT_FALSE(is_closed(news));
  EXPECT_EQ(received(news), "12");
}

TEST_F(RelayHandoverTest, ANodeThatRestartedWhileThePartitionWasIdleKeepsItsSubscribers) {
  subscribe("news");
  publish("news", 1);
  cluster->run_for(300ms);
  cluster->crash(origin);
  cluster->start(origin);
  cluster->run_for(3s);
  const auto news = subscribe("news");
  cluster->run_for(2s);
  crash_leader();
  publish("news", 2);
  cluster->run_for(500ms);
  EXPECT_FALSE(is_closed(news));
  EXPECT_EQ(received(news), "2");
}

TEST_F(RelayHandoverTest, ALostMessageDisconnectsOnlyItsSubscribers) {
  const auto news = subscribe("news");
  const auto chat = subscribe("chat");
  auto pattern = plain(origin);
  pattern.ask("PSUBSCRIBE n*");
  publish("chat", 1);
  cluster->run_for(300ms);
  cluster->intercept = [from = NodeId(leader(1))](const Query& query) {
    return query.from == from && decode_message<RelayFrame>(query.command);
  };
  publish("news", 2);
  crash_leader();
  publish("chat", 3);
  cluster->run_for(500ms);
  EXPECT_TRUE(is_closed(news));
  EXPECT_TRUE(is_closed(pattern));
  EXPECT_FALSE(is_closed(chat));
  EXPECT_EQ(received(chat), "13");
}

TEST_F(RelayHandoverTest, AReplicaStaysUntilItHasRelayedTheMessagesOfItsTerm) {
  const auto news = subscribe("news");
  const auto leaving = leader(1);
  const auto others = holders(1);
  auto publisher = plain(leaving);
  cluster->deaf.emplace(NodeId(leaving), PartitionId(1));  // so the next leader commits the entry
  publisher.send("EVAL redis.call('publish','news','1') 1 b");
  ASSERT_TRUE(cluster->run_until([&] {
    return std::ranges::any_of(others, [&](std::uint32_t at) {
      return at != leaving && group(at, 1)->role() == raft::Role::kLeader;
    });
  }));
  ASSERT_EQ(cluster->ask(origin, fmt::format("KV.MEMBERS REMOVE {} FORCE", leaving)), "OK");
  cluster->run_for(1500ms);
  EXPECT_NE(group(leaving, 1), nullptr);
  cluster->deaf.clear();
  settle();
  publish("news", 2);
  cluster->run_for(3s);
  EXPECT_FALSE(is_closed(news));
  EXPECT_EQ(received(news), "12");
}

TEST_F(RelayHandoverTest, AReplicaStaysUntilItHasDeliveredTheMessagesFromBeforeThePlacement) {
  start(6);  // the same placement follows, without `origin`
  const auto news = subscribe("news");
  ASSERT_EQ(plain(origin % 6 + 1).ask("KV.LEAD"), "OK");
  cluster->run_for(200ms);
  cluster->deaf.emplace(NodeId(origin), PartitionId(1));
  publish("news", 1);
  ASSERT_EQ(cluster->ask(origin, "KV.KEYSPACE ALTER main replicas=3"), "OK");
  cluster->run_for(1500ms);
  cluster->deaf.clear();
  settle();
  ASSERT_EQ(group(origin, 1), nullptr);
  EXPECT_FALSE(is_closed(news));
  EXPECT_EQ(received(news), "1");
}

TEST_F(RelayHandoverTest, ARelayedMessageWaitsForAReplicaThatHasNotAppliedThePlacement) {
  for (const bool catches_up : {true, false}) {
    start(6);
    const auto news = subscribe("news");
    const auto other = origin % 6 + 1;
    ASSERT_EQ(plain(other).ask("KV.LEAD"), "OK");
    cluster->run_for(200ms);
    cluster->deaf.emplace(NodeId(origin), PartitionId(1));
    publish("news", 1);
    ASSERT_EQ(cluster->ask(origin, "KV.KEYSPACE ALTER main replicas=3"), "OK");
    ASSERT_TRUE(cluster->run_until([&] {
      return std::ranges::any_of(
          holders(1), [&](std::uint32_t at) { return group(at, 1)->config().placement != 0; });
    }));
    cluster->run_for(500ms);
    ASSERT_EQ(plain(other).ask("EVAL redis.call('publish','news','2') 1 b"), "nil");
    cluster->run_for(catches_up ? 300ms : 11'000ms);
    EXPECT_EQ(received(news), "");
    cluster->deaf.clear();
    settle();
    EXPECT_EQ(is_closed(news), !catches_up);
    EXPECT_EQ(received(news), catches_up ? "12" : "");
  }
}

TEST(RecentChannels, KeepsEveryChannelAfterTheForgottenPosition) {
  constexpr std::uint64_t kMessages = 2000;
  RecentChannels recent;
  for (std::uint64_t i = 1; i <= kMessages; ++i) {
    recent.add({TopicKind::kChannel, std::to_string(i), {}}, {Term(1), Index(i)});
    ASSERT_LE(recent.memory_bytes(), RecentChannels::kMaxBytes);
  }
  const auto encoded = recent.encode();
  const auto copy = RecentChannels::decode(encoded);
  ASSERT_TRUE(copy);
  std::uint64_t kept = 0;
  copy->each([&](const Publication& channel, EntryPosition last) {
    EXPECT_EQ(channel.channel, std::to_string(last.index.value()));
    ++kept;
  });
  EXPECT_GE(kept, 100U);
  EXPECT_EQ(copy->forgotten().index.value() + kept, kMessages);
  EXPECT_FALSE(RecentChannels::decode(ByteView(encoded).substr(0, encoded.size() - 1)));
}

}  // namespace
}  // namespace kvorum::node::relay_handover_test
