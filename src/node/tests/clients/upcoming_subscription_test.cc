// Clients that subscribe, and then read on another connection without awaiting the confirmation.
#include "node/features/pubsub/upcoming_subscriptions.h"
#include "node/tests/forwarding_fixture.h"

namespace kvorum::node::upcoming_subscription_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

using Lines = std::vector<std::string>;

class UpcomingSubscriptionTest : public ForwardingFixture {
 protected:
  // The confirmation waits for a second, because the node does not hear group 0.
  TestClient subscribe(std::uint32_t at, const Lines& lines, const std::string& keyspace = "0") {
    TestClient one(*cluster, at, keyspace);
    cluster->deaf.emplace(NodeId(at), kMetaPartition);
    for (const auto& line : lines) {
      one.send(line);
    }
    return one;
  }
  // Lets it finish, and returns the replies after that of SELECT.
  Lines replies(std::uint32_t at, const TestClient& one) {
    cluster->deaf.clear();
    cluster->run_for(3s);
    const auto& all = cluster->replies(at, one.conn());
    return {all.begin() + 1, all.end()};
  }
  void publish_in_log(TestClient&& writer, const std::string& command) {
    ASSERT_THAT(writer.packet({"MULTI", "DEL b", command, "EXEC"}).back(), StartsWith("[0 "));
  }
  TestClient unplaced(std::uint32_t at) { return {*cluster, at, "1"}; }
  bool is_closed(std::uint32_t at, const TestClient& one) {
    return connections(at).closed.contains(one.conn());
  }
  // A node other than `origin` on whose link no read of `origin` depends.
  std::uint32_t bystander() {
    return *std::ranges::find_if(
        nodes, [this](std::uint32_t at) { return at != origin && group(at, 1) == nullptr; });
  }
};

TEST_F(UpcomingSubscriptionTest, APlacedKeyspaceDeliversWhatTheReadMissedAtEveryNode) {
  for (const auto at : nodes) {
    const auto one = subscribe(at, {"SUBSCRIBE result"});
    ASSERT_EQ(plain(at).ask("GET b"), "nil");
    publish_in_log(plain(leader(1)), "PUBLISH result done");
    ASSERT_EQ(one.count(), 1U);
    EXPECT_THAT(replies(at, one), ElementsAre(HasSubstr("subscribe"), HasSubstr("done"))) << at;
    cluster->node(at).node->disconnect(one.conn());
  }
}

TEST_F(UpcomingSubscriptionTest, PatternsShardChannelsAndNotificationsAreHeldBehindOtherCommands) {
  ASSERT_EQ(cluster->ask(origin, "CONFIG SET notify-keyspace-events EA"), "OK");
  const auto one = subscribe(origin, {"HELLO 3", "SUBSCRIBE other", "PING", "PSUBSCRIBE r*",
                                      "SSUBSCRIBE shard", "SUBSCRIBE __keyevent@1__:set"});
  ASSERT_EQ(unplaced(origin).ask("GET b"), "nil");
  plain(origin).ask("PUBLISH result near");
  plain(bystander()).ask("SPUBLISH shard far");
  unplaced(origin).ask("SET b 1");
  ASSERT_EQ(one.count(), 2U);
  EXPECT_THAT(replies(origin, one),
              ElementsAre(HasSubstr("proto"), HasSubstr("other"), "PONG", HasSubstr("psubscribe"),
                          HasSubstr("near"), HasSubstr("ssubscribe"), HasSubstr("far"),
                          HasSubstr("subscribe"), HasSubstr("\"b\"")));
}

TEST_F(UpcomingSubscriptionTest, AReadDoesNotOvertakeTheAnnouncementOnASlowLink) {
  const auto far = bystander();
  auto reader = plain(origin);
  auto writer = plain(far);
  cluster->delays[{NodeId(origin), NodeId(far)}] = 300ms;
  const auto one = subscribe(origin, {"SUBSCRIBE result"});
  ASSERT_EQ(reader.ask("GET b"), "nil");
  EXPECT_THAT(writer.packet({"SET b 1", "PUBLISH result done"}), ElementsAre("OK", "1"));
  EXPECT_THAT(replies(origin, one), ElementsAre(HasSubstr("subscribe"), HasSubstr("done")));
}

TEST_F(UpcomingSubscriptionTest, WeakReadsWritesAndOtherUsersDoNotWaitForTheAnnouncement) {
  ASSERT_EQ(cluster->ask(origin, "ACL SETUSER other on >secret ~* +@all"), "OK");
  auto other = plain(origin);
  ASSERT_EQ(other.ask("AUTH other secret"), "OK");
  auto waiting = plain(origin);
  auto same = plain(origin);
  cluster->delays[{NodeId(origin), NodeId(bystander())}] = 1s;
  subscribe(origin, {"SUBSCRIBE result"});
  waiting.send("GET b");
  EXPECT_EQ(other.ask("GET b"), "nil");
  EXPECT_THAT(same.packet({"KV.AT sequential GET b", "SET b 1"}), ElementsAre("nil", "OK"));
  EXPECT_EQ(waiting.count(), 1U);
  EXPECT_EQ(await(waiting), "\"1\"");
}

TEST_F(UpcomingSubscriptionTest, ASubscriptionBehindALoginBelongsToTheNewUser) {
  ASSERT_EQ(cluster->ask(origin, "ACL SETUSER other on >secret ~* &* +@all"), "OK");
  auto other = plain(origin);
  ASSERT_EQ(other.ask("AUTH other secret"), "OK");
  cluster->delays[{NodeId(origin), NodeId(bystander())}] = 1s;
  subscribe(origin, {"HELLO 3", "GET b", "AUTH other secret", "SUBSCRIBE result"});
  cluster->run_for(100ms);
  const auto before = cluster->now().mono;
  EXPECT_EQ(other.ask("GET b"), "nil");
  EXPECT_GT(cluster->now().mono - before, 500ms);
}

TEST_F(UpcomingSubscriptionTest, AUserWhoMayNotSubscribeAnnouncesNothing) {
  ASSERT_EQ(cluster->ask(origin, "ACL SETUSER default -subscribe"), "OK");
  subscribe(origin, {"BLPOP queue 0", "SELECT 0", "SUBSCRIBE result"});
  cluster->run_for(1s);
  EXPECT_EQ(plain(bystander()).ask("PUBLISH result done"), "0");
}

TEST_F(UpcomingSubscriptionTest, ANodeThatMissedTheAnnouncementAndPublishedDisconnects) {
  const auto far = bystander();
  cluster->cut(origin, far);
  auto one = plain(origin);
  one.send("BLPOP b 0");
  one.send("SUBSCRIBE result");
  ASSERT_EQ(plain(origin).ask("GET b"), "nil");
  ASSERT_EQ(plain(far).ask("PUBLISH result done"), "0");
  ASSERT_FALSE(is_closed(origin, one));
  cluster->heal();
  EXPECT_TRUE(cluster->run_until([&] { return is_closed(origin, one); }));
}

TEST_F(UpcomingSubscriptionTest, ACommandBehindARefusedOneGetsItsMessages) {
  ASSERT_EQ(cluster->ask(origin, "ACL SETUSER default -ssubscribe"), "OK");
  const auto one = subscribe(origin, {"SUBSCRIBE other", "SSUBSCRIBE shard", "SUBSCRIBE result"});
  ASSERT_EQ(plain(origin).ask("GET b"), "nil");
  plain(origin).packet({"SPUBLISH shard secret", "PUBLISH result done"});
  EXPECT_THAT(replies(origin, one), ElementsAre(HasSubstr("other"), HasSubstr("NOPERM"),
                                                HasSubstr("subscribe"), HasSubstr("done")));
  EXPECT_EQ(plain(bystander()).ask("PUBSUB SHARDCHANNELS"), "[]");
  expect_nothing_held();
}

TEST_F(UpcomingSubscriptionTest, AConnectionGetsNoMessageThatItPublishedAheadOfItsSubscription) {
  const auto one =
      subscribe(origin,
                {"HELLO 3", "SUBSCRIBE other", "PUBLISH result plain",
                 "EVAL return(redis.call('publish','result','logged')) 1 b", "SUBSCRIBE result"},
                "1");
  cluster->run_for(100ms);
  // The leader runs the script, and counts the subscription if it is another node.
  EXPECT_THAT(replies(origin, one), ElementsAre(HasSubstr("proto"), HasSubstr("other"), "0",
                                                testing::AnyOf("0", "1"), HasSubstr("subscribe")));
}

TEST_F(UpcomingSubscriptionTest, AMessageThatWasAcknowledgedEarlierIsNotHeld) {
  const auto writer = bystander();
  ASSERT_EQ(unplaced(writer).ask("KV.LEAD"), "OK");
  auto one = unplaced(origin);
  const auto partition = table().find(KeyspaceId(1))->first_partition;
  cluster->deaf.emplace(NodeId(origin), partition);
  publish_in_log(unplaced(writer), "PUBLISH result old");
  one.send("SUBSCRIBE result");
  cluster->run_for(20ms);
  EXPECT_THAT(replies(origin, one), ElementsAre(HasSubstr("subscribe")));
  EXPECT_FALSE(is_closed(origin, one));
}

TEST_F(UpcomingSubscriptionTest, AForwardedReadWaitsForALeavingReplicaThatIsBehind) {
  start(6);  // the same placement follows, without `origin`
  ASSERT_EQ(plain(origin % 6 + 1).ask("KV.LEAD"), "OK");
  auto waiting = plain(origin);
  auto stuck = plain(origin);
  cluster->deaf.emplace(NodeId(origin), PartitionId(1));
  ASSERT_EQ(cluster->ask(origin, "KV.KEYSPACE ALTER main replicas=3"), "OK");
  stuck.send("BLPOP b 0");
  stuck.send("SUBSCRIBE result");
  waiting.send("GET b");
  cluster->run_for(500ms);
  EXPECT_EQ(waiting.count(), 1U);
  EXPECT_EQ(await(waiting), "nil");
  EXPECT_TRUE(is_closed(origin, stuck));  // it could not tell a later message from an old one
}

TEST_F(UpcomingSubscriptionTest, HeldMessagesAreChargedAndLimited) {
  constexpr std::size_t kMessageBytes = std::size_t{1} << 20;
  auto one = plain(origin);
  one.send("BLPOP b 0");
  one.send("SUBSCRIBE result");
  auto publisher = plain(origin);
  const auto line = "PUBLISH result " + std::string(kMessageBytes, 'x');
  for (auto bytes = kMessageBytes; bytes < UpcomingSubscriptions::kMaxHeldBytes;
       bytes += kMessageBytes) {
    publisher.ask(line);
    ASSERT_GT(connections(origin).memory().used(MemoryKind::kOutput), bytes);
  }
  ASSERT_FALSE(is_closed(origin, one));
  publisher.ask(line);
  EXPECT_TRUE(is_closed(origin, one));
  EXPECT_LT(connections(origin).memory().used(MemoryKind::kOutput), kMessageBytes);
}

TEST_F(UpcomingSubscriptionTest, NamesBeyondTheLimitAreAnnouncedInTheirTurn) {
  auto one = plain(origin);
  one.send("BLPOP b 0");
  one.send("SUBSCRIBE " + std::string(UpcomingSubscriptions::kMaxNameBytes, 'x'));
  cluster->run_for(500ms);
  EXPECT_EQ(connections(bystander()).memory().used(MemoryKind::kPeerSubscriptions), 0U);
  plain(origin).ask("RPUSH b job");
  EXPECT_THAT(await(one, 2), StartsWith(R"(["subscribe")"));
}

}  // namespace
}  // namespace kvorum::node::upcoming_subscription_test
