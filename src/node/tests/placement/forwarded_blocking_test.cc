#include "node/base/version.h"
#include "node/tests/forwarding_fixture.h"

namespace kvorum::node::forwarded_blocking_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;

constexpr const char* kJob = R"(["b" "x"])";

class ForwardedBlockingTest : public ForwardingFixture {
 protected:
  void SetUp() override {
    start(6);
    place();
    origin = outsider(1);
    host = leader(1);
    follower = holders(1)[holders(1).front() == host ? 1 : 0];
  }
  void freeze_origin(bool on = true) { cluster->node(origin).stalled = on; }
  void delay(std::uint32_t from, std::uint32_t to, Duration by) {
    cluster->delays[{NodeId(from), NodeId(to)}] = by;
  }
  // What the origin has sent, or sends at once, arrives only after it has frozen.
  void freeze_origin_after(const std::function<void()>& action) {
    delay(origin, host, 200ms);
    action();
    cluster->run_for(100ms);
    freeze_origin();
    cluster->run_for(300ms);
  }
  std::string unblock(const TestClient& waiting) {
    return cluster->ask(origin, fmt::format("CLIENT UNBLOCK {}", waiting.conn().value()));
  }
  bool gets_closed(const TestClient& client, std::uint32_t at) {
    return cluster->run_until([&] { return connections(at).closed.contains(client.conn()); });
  }
  // A connection at the origin whose last blocking command has returned an element.
  TestClient busy_client() {
    auto busy = plain(origin);
    EXPECT_THAT(busy.packet({"RPUSH b x", "BLPOP b 0"}), ElementsAre("1", kJob));
    cluster->run_for(500ms);  // its lane closes
    return busy;
  }

  std::uint32_t host = 0;
  std::uint32_t follower = 0;
};

TEST_F(ForwardedBlockingTest, AnImportEndsTheWait) {
  auto waiting = plain(origin);
  waiting.send("BLPOP b 0");
  cluster->run_for(500ms);
  ASSERT_EQ(cluster->ask(host, "KV.KEYSPACE IMPORT main BEGIN"), "OK");
  auto importer = plain(host);
  EXPECT_THAT(importer.packet({"CLIENT IMPORT-SOURCE ON", "RPUSH b x"}), ElementsAre("OK", "1"));
  cluster->run_for(500ms);
  EXPECT_THAT(waiting.last(), StartsWith("-LOADING"));
  EXPECT_EQ(importer.ask("LLEN b"), "1");
}

TEST_F(ForwardedBlockingTest, AReaderThatCountsAsBlockedGetsTheNextEntry) {
  delay(origin, host, 200ms);
  auto reader = plain(origin);
  reader.send("XREAD BLOCK 0 STREAMS {b}s $");
  EXPECT_THAT(cluster->ask(origin, "INFO clients"), HasSubstr("blocked_clients:0"));
  cluster->run_for(500ms);
  EXPECT_THAT(cluster->ask(origin, "INFO clients"), HasSubstr("blocked_clients:1"));
  ASSERT_EQ(cluster->ask(host, "XADD {b}s 1 field value"), "\"1-0\"");
  EXPECT_THAT(await(reader), HasSubstr("value"));
}

TEST_F(ForwardedBlockingTest, AllCommandsGoOnWaitingWhenTheHostCrashes) {
  ASSERT_EQ(cluster->ask(host, "XGROUP CREATE {b}g g 0 MKSTREAM"), "OK");
  const std::vector waiting = {blocked_in(origin, "KV.RECEIPT BLPOP b 0"),
                               blocked_in(origin, "BZPOPMIN {b}z 0"),
                               blocked_in(origin, "BLMOVE {b}from {b}to LEFT LEFT 0"),
                               blocked_in(origin, "XREADGROUP GROUP g c BLOCK 0 STREAMS {b}g >")};
  cluster->run_for(6s);
  cluster->crash(host);
  cluster->run_for(6s);
  plain(follower).packet(
      {"RPUSH b job", "ZADD {b}z 1 job", "RPUSH {b}from job", "XADD {b}g 1-1 f job"});
  for (const auto& one : waiting) {
    EXPECT_THAT(await(one), HasSubstr("\"job\""));
  }
}

TEST_F(ForwardedBlockingTest, AReaderGetsTheEntriesThatWereAddedWhileItMoved) {
  cluster->ask(host, "XADD b 1-1 f old");
  const auto reader = blocked_in(origin, "XREAD BLOCK 0 STREAMS b $");
  freeze_origin();
  cluster->crash(host);
  ASSERT_EQ(cluster->ask(follower, "XADD b 2-1 f new"), "\"2-1\"");
  freeze_origin(false);
  EXPECT_THAT(await(reader), testing::AllOf(HasSubstr("new"), testing::Not(HasSubstr("old"))));
}

TEST_F(ForwardedBlockingTest, AMovedWaiterKeepsItsPositionAndItsDeadline) {
  const auto began = cluster->now().mono;
  const auto expiring = blocked_in(origin, "BLPOP {b}other 6");
  const auto older = blocked_in(origin, "BLPOP b 0");
  const auto younger = blocked_in(follower, "BLPOP b 0");
  cluster->run_for(2s);
  cluster->crash(host);
  EXPECT_EQ(await(expiring), "nil");
  EXPECT_GE(cluster->now().mono - began, 6s);
  EXPECT_LT(cluster->now().mono - began, 8s);
  cluster->ask(follower, "RPUSH b x");
  EXPECT_EQ(await(older), kJob);
  EXPECT_EQ(younger.count(), 1U);
}

TEST_F(ForwardedBlockingTest, CallsThatAreSentToADeadHostOnlyTimeOut) {
  std::vector polling = {plain(origin), plain(origin)};
  cluster->isolate(host);
  for (int i = 0; i < 8; ++i) {
    polling[0].send("BLPOP b 1");
    polling[1].send("XREAD BLOCK 100 STREAMS b $");
  }
  for (const auto& one : polling) {
    await(one, 8);
    EXPECT_EQ(std::ranges::count(cluster->replies(origin, one.conn()), "nil"), 8);
  }
}

TEST_F(ForwardedBlockingTest, AWaiterLeavesAHostThatIsCutOffFromTheOtherReplicas) {
  const auto waiting = blocked_in(origin, "BLPOP b 0");
  for (const auto at : holders(1)) {
    cluster->cut(host, at);
  }
  cluster->run_for(8s);
  cluster->ask(follower, "RPUSH b x");
  EXPECT_EQ(await(waiting), kJob);
}

TEST_F(ForwardedBlockingTest, AWaiterWhoseNodeLosesOnlyTheLeaderGoesOnWaiting) {
  const auto waiting = blocked_in(origin, "BLPOP b 0");
  auto polling = plain(origin);
  cluster->cut(origin, host);
  polling.send("BRPOP {b}other 1");
  EXPECT_EQ(await(polling), "nil");
  cluster->run_for(20s);
  cluster->ask(host, "RPUSH b x");
  EXPECT_EQ(await(waiting), kJob);
  EXPECT_THAT(connections(origin).closed, IsEmpty());
}

TEST_F(ForwardedBlockingTest, AHostWithoutALeaderDoesNotPopFromItsOutdatedReplica) {
  ASSERT_EQ(cluster->ask(host, "RPUSH b x"), "1");
  cluster->run_for(200ms);
  for (const auto at : holders(1)) {
    cluster->cut(follower, at);
    cluster->cut(origin, at == follower ? origin : at);
  }
  cluster->run_for(4s);  // the origin has heard only that follower
  const auto waiting = blocked_in(origin, "BLPOP b 0");
  cluster->heal();
  for (const auto at : holders(1)) {
    cluster->cut(follower, at);
  }
  EXPECT_EQ(await(waiting), kJob);
}

TEST_F(ForwardedBlockingTest, AMovedWaiterIsNotRefusedForLackOfSpace) {
  const auto waiting = blocked_in(origin, "BLMOVE b {b}to LEFT LEFT 0");
  for (const auto at : holders(1)) {
    cluster->node(at).node->step(DiskSpace{{true, 1'000'000}}, cluster->now());
  }
  cluster->crash(host);
  cluster->run_for(6s);
  cluster->node(follower).node->step(DiskSpace{{false, UINT64_MAX}}, cluster->now());
  ASSERT_EQ(cluster->ask(follower, "RPUSH b x"), "1");
  EXPECT_EQ(await(waiting), "\"x\"");
}

TEST_F(ForwardedBlockingTest, AMovedReaderNeedsItsPermissionStill) {
  ASSERT_EQ(cluster->ask(host, "ACL SETUSER reader on nopass ~* +@all"), "OK");
  cluster->run_for(500ms);
  auto reader = plain(origin);
  ASSERT_EQ(reader.ask("AUTH reader any"), "OK");
  reader.send("XREAD BLOCK 0 STREAMS b $");
  cluster->run_for(200ms);
  ASSERT_EQ(cluster->ask(host, "ACL SETUSER reader resetkeys"), "OK");
  cluster->run_for(500ms);
  freeze_origin();
  cluster->crash(host);
  ASSERT_EQ(cluster->ask(follower, "XADD b 2-1 f secret"), "\"2-1\"");
  freeze_origin(false);
  EXPECT_THAT(await(reader, 2), StartsWith("-NOPERM"));
}

TEST_F(ForwardedBlockingTest, WithoutAMajorityAWaiterIsDisconnectedAfterAFreshRequestTimeout) {
  const auto waiting = blocked_in(origin, "BLPOP b 0");
  cluster->run_for(6s);
  const auto began = cluster->now().mono;
  cluster->crash(follower);
  cluster->crash(host);
  EXPECT_TRUE(gets_closed(waiting, origin));
  EXPECT_EQ(waiting.count(), 1U);
  EXPECT_GE(cluster->now().mono - began, 5s);
}

TEST_F(ForwardedBlockingTest, WithoutAReplicaTheConnectionClosesAfterEarlierReplies) {
  for (const char* line : {"BLPOP b 1", "XREAD BLOCK 0 STREAMS b $"}) {
    auto client = plain(origin);
    lose_replicas();
    for (const char* one : {"XREAD STREAMS b 0", line, "SET b v"}) {
      client.send(one);
    }
    EXPECT_TRUE(gets_closed(client, origin)) << line;
    regain_replicas();
    cluster->run_for(2s);
    EXPECT_THAT(cluster->replies(origin, client.conn()),
                ElementsAre("OK", StartsWith("-NOLEADER")));
    EXPECT_EQ(cluster->ask(origin, "EXISTS b"), "0");
  }
}

TEST_F(ForwardedBlockingTest, TheClusterPortClosesTheConnectionToo) {
  TestClient client(*cluster, host, "0", Door::kCluster);
  client.send("BLPOP b 0");
  cluster->run_for(200ms);
  for (const auto at : holders(1)) {
    cluster->cut(host, at);
  }
  EXPECT_TRUE(gets_closed(client, host));
  cluster->run_for(6s);
  EXPECT_EQ(client.count(), 1U) << client.last();
}

TEST_F(ForwardedBlockingTest, ASilentOriginTakesNoJobAndDelaysNoneForLong) {
  for (int i = 0; i < 5; ++i) {
    blocked_in(origin, "BLPOP b 0");
  }
  const auto healthy = blocked_in(follower, "BLPOP b 0");
  freeze_origin();
  const auto began = cluster->now().mono;
  cluster->ask(host, "RPUSH b x y");
  EXPECT_EQ(await(healthy), kJob);
  EXPECT_LT(cluster->now().mono - began, 1200ms);
  cluster->run_for(6s);
  EXPECT_EQ(cluster->ask(host, "LRANGE b 0 -1"), R"(["y"])");
}

TEST_F(ForwardedBlockingTest, TheWaitersOfAnOriginThatIsHeardAgainKeepTheirPosition) {
  const auto older = blocked_in(origin, "BLPOP b 0");
  const auto younger = blocked_in(follower, "BLPOP b 0");
  freeze_origin();
  cluster->run_for(2s);
  freeze_origin(false);
  cluster->run_for(500ms);
  cluster->ask(host, "RPUSH b x");
  EXPECT_EQ(await(older), kJob);
  EXPECT_EQ(younger.count(), 1U);
}

TEST_F(ForwardedBlockingTest, ASilentOriginClaimsNoEntry) {
  plain(host).packet(
      {"XGROUP CREATE b g 0 MKSTREAM", "XADD b 1-1 f v", "XREADGROUP GROUP g first STREAMS b >"});
  const auto waiting = blocked_in(origin, "XREADGROUP GROUP g next CLAIM 1000 BLOCK 0 STREAMS b >");
  freeze_origin();
  cluster->run_for(2s);
  EXPECT_THAT(cluster->ask(host, "XPENDING b g"), HasSubstr("first"));
  freeze_origin(false);
  EXPECT_THAT(await(waiting), HasSubstr("1-1"));
}

TEST_F(ForwardedBlockingTest, AConsumersIdleTimeIsResetWithoutAConfirmation) {
  plain(host).packet({"XGROUP CREATE b g 0 MKSTREAM", "XGROUP CREATECONSUMER b g c"});
  auto polling = plain(origin);
  cluster->run_for(2s);
  freeze_origin_after([&] { polling.send("XREADGROUP GROUP g c BLOCK 0 STREAMS b >"); });
  EXPECT_THAT(cluster->ask(host, "XINFO CONSUMERS b g"),
              testing::ContainsRegex("\"idle\" [0-9]{1,3} "));
}

TEST_F(ForwardedBlockingTest, OnlyTheCallOfABusyConnectionPopsOnArrival) {
  auto busy = busy_client();
  auto idle = plain(origin);
  cluster->ask(host, "RPUSH b x y z");
  freeze_origin_after([&] {
    busy.send("BLPOP b 0");
    idle.send("BLPOP b 0.001");
  });
  EXPECT_EQ(cluster->ask(host, "LLEN b"), "2");
  freeze_origin(false);
  EXPECT_EQ(await(busy, 3), kJob);
  EXPECT_EQ(await(idle), R"(["b" "y"])");
}

TEST_F(ForwardedBlockingTest, ABusyConnectionThatFindsNothingSurvivesItsHost) {
  auto busy = busy_client();
  busy.send("BLPOP b 0");
  cluster->run_for(200ms);
  cluster->crash(host);
  cluster->ask(follower, "RPUSH b x");
  EXPECT_EQ(await(busy, 3), kJob);
}

TEST_F(ForwardedBlockingTest, AWaiterWhosePopFoundNothingSurvivesItsHost) {
  const auto waiting = blocked_in(origin, "BLPOP b 0");
  delay(origin, host, 200ms);
  cluster->ask(host, "RPUSH b taken");
  cluster->run_for(50ms);
  ASSERT_EQ(cluster->ask(host, "LPOP b"), "\"taken\"");
  cluster->run_for(500ms);
  cluster->crash(host);
  cluster->ask(follower, "RPUSH b x");
  EXPECT_EQ(await(waiting), kJob);
}

TEST_F(ForwardedBlockingTest, ABreakAfterTheConfirmationClosesTheConnection) {
  const auto waiting = blocked_in(origin, "BLPOP b 0");
  delay(host, origin, 200ms);
  cluster->ask(host, "RPUSH b x y");
  ASSERT_TRUE(cluster->run_until([&] { return cluster->ask(host, "LLEN b") == "1"; }));
  cluster->node(origin).node->peer_down(NodeId(host), cluster->now());
  cluster->run_for(2s);
  EXPECT_THAT(connections(origin).closed, ElementsAre(waiting.conn()));
  EXPECT_EQ(waiting.count(), 1U);
  EXPECT_EQ(cluster->ask(host, "LRANGE b 0 -1"), R"(["y"])");
}

TEST_F(ForwardedBlockingTest, TheOriginAnswersUnblockUntilItHasConfirmed) {
  const auto served = blocked_in(origin, "BLPOP b 0");
  const auto unblocked = blocked_in(origin, "BLPOP b 0");
  delay(origin, host, 500ms);
  cluster->ask(host, "RPUSH b x");
  cluster->run_for(50ms);
  EXPECT_EQ(unblock(served), "0");
  EXPECT_EQ(unblock(unblocked), "1");
  cluster->ask(host, "RPUSH b y");
  EXPECT_EQ(unblocked.last(), "nil");
  EXPECT_EQ(await(served), kJob);
  cluster->run_for(1s);
  EXPECT_EQ(cluster->ask(host, "LRANGE b 0 -1"), R"(["y"])");
  EXPECT_THAT(connections(origin).closed, IsEmpty());
  expect_nothing_held();
}

TEST_F(ForwardedBlockingTest, AnElementThatWasNotSentIsPutBackUnlessItWasMoved) {
  const std::string job(std::size_t{1} << 20, 'j');  // longer than a lane's window
  blocked_in(origin, "BLPOP b 0");
  blocked_in(origin, "BLMOVE {b}from {b}to LEFT LEFT 0");
  auto producer = plain(host);
  const auto lengths = [&] { return producer.packet({"LLEN b", "LLEN {b}from", "LLEN {b}to"}); };
  freeze_origin_after([&] { producer.packet({"RPUSH b " + job, "RPUSH {b}from " + job}); });
  EXPECT_THAT(lengths(), ElementsAre("0", "0", "1"));
  cluster->crash(origin);
  cluster->run_for(500ms);
  EXPECT_THAT(lengths(), ElementsAre("1", "0", "1"));
}

}  // namespace
}  // namespace kvorum::node::forwarded_blocking_test
