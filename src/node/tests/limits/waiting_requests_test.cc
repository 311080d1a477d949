// Requests that wait in a connection's queue while the cluster changes, the node begins to stop, or
// their client hangs up. Database 1 is partition 2.
#include "node/tests/placement_fixture.h"

namespace kvorum::node::waiting_requests_test {
namespace {

using testing::Each;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

class WaitingRequestsTest : public PlacementFixture {
 protected:
  void start_with(std::uint32_t node_count, const std::function<void(Options&)>& tune = {}) {
    start(node_count, [tune](Options& options) {
      options.main.partitions = 1;
      options.redis_cluster_port = 0;
      options.faults = true;
      if (tune) {
        tune(options);
      }
    });
  }
  TestClient in(const std::string& keyspace, std::uint32_t at) { return {*cluster, at, keyspace}; }
  // Queues the commands behind one that waits until release().
  TestClient held(const std::string& keyspace, std::uint32_t at,
                  const std::vector<std::string>& lines) {
    auto waiting = in(keyspace, at);
    waiting.send("WAIT 9 0");
    for (const auto& line : lines) {
      waiting.send(line);
    }
    cluster->run_for(100ms);
    return waiting;
  }
  // Returns the replies to the queued commands.
  std::vector<std::string> release(const TestClient& waiting, std::uint32_t at, std::size_t count) {
    EXPECT_EQ(cluster->ask(at, fmt::format("CLIENT UNBLOCK {}", waiting.conn().value())), "1");
    EXPECT_TRUE(cluster->run_until([&] { return waiting.count() == count + 2; }));
    const auto& replies = cluster->replies(at, waiting.conn());
    return {replies.begin() + 2, replies.end()};
  }
  void change(std::uint32_t at, const std::string& line) {
    ASSERT_EQ(cluster->ask(at, "KV.KEYSPACE " + line), "OK");
    settle();
  }
  std::uint32_t newest_partition() { return table().next_partition.value() - 1; }
  bool is_closed(const TestClient& one, std::uint32_t at) {
    return cluster->node(at).connections->closed.contains(one.conn());
  }
};

TEST_F(WaitingRequestsTest, FlushAllReachesADatabaseThatWasPlacedOnOtherNodes) {
  start_with(5);
  std::map<std::uint32_t, TestClient> waiting;
  for (const auto at : nodes) {
    waiting.emplace(at, held("0", at, {"FLUSHALL"}));
  }
  change(1, "CREATE db5");
  change(1, "ALTER db5 replicas=3");
  cluster->run_for(15s);
  ASSERT_EQ(holders(newest_partition()).size(), 3U);
  for (const auto& [at, one] : waiting) {
    ASSERT_EQ(in("5", at).ask("SET k v"), "OK");
    EXPECT_THAT(release(one, at, 1), ElementsAre("OK"));
    EXPECT_EQ(in("5", at).ask("DBSIZE"), "0");
    EXPECT_FALSE(is_closed(one, at));
  }
}

TEST_F(WaitingRequestsTest, FlushAllTimesOutAfterADatabaseWasPlacedOnOtherNodes) {
  start_with(5, [](Options& options) { options.request_timeout = 15s; });
  std::vector<TestClient> flushing;
  for (const auto at : nodes) {
    cluster->deaf.emplace(NodeId(at), PartitionId(2));
    flushing.emplace_back(in("0", at)).send("FLUSHALL");
  }
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE db5"), "OK");
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE ALTER db5 replicas=3"), "OK");
  EXPECT_TRUE(cluster->run_until([this] { return holders(newest_partition()).size() == 3; }, 10s));
  for (const auto& one : flushing) {
    ASSERT_TRUE(cluster->run_until([&] { return one.count() == 2; }, 60s));
    EXPECT_THAT(one.last(), StartsWith("-UNKNOWN"));
  }
}

TEST_F(WaitingRequestsTest, CommandsOfAWholeKeyspaceFollowItsReplicas) {
  start_with(5);
  change(1, "CREATE wide partitions=2");
  const std::vector<std::string> lines = {"FLUSHDB", "SET a 1", "DBSIZE", "KEYS *", "RANDOMKEY",
                                          "WATCH a", "MULTI",   "INCR a", "EXEC"};
  std::map<std::uint32_t, TestClient> waiting;
  for (const auto at : nodes) {
    waiting.emplace(at, held("wide", at, lines));
  }
  change(1, "ALTER wide replicas=3");
  cluster->run_for(15s);
  EXPECT_EQ(holders(newest_partition()).size(), 3U);
  for (const auto& [at, one] : waiting) {
    EXPECT_FALSE(is_closed(one, at));
    EXPECT_THAT(release(one, at, lines.size()),
                ElementsAre("OK", "OK", "1", R"(["a"])", R"("a")", "OK", "OK", "QUEUED", "[2]"));
  }
}

TEST_F(WaitingRequestsTest, CommandsAvoidAReplicaThatWasQuarantined) {
  start_with(5);
  ASSERT_EQ(in("1", 1).ask("SET k v"), "OK");
  change(1, "ALTER db1 replicas=3");
  const auto damaged = holders(2)[holders(2).front() == leader(2) ? 1 : 0];
  const auto waiting = held("1", damaged, {"GET k", "RPUSH jobs a", "BLPOP jobs 0"});
  ASSERT_EQ(cluster->ask(damaged, "KV.FAULT CORRUPT 2 k"), "OK");
  ASSERT_TRUE(cluster->run_until(
      [&] { return cluster->node(damaged).notes.find("is quarantined") != std::string::npos; },
      60s));
  cluster->deaf.emplace(NodeId(damaged), PartitionId(2));
  EXPECT_THAT(release(waiting, damaged, 3), ElementsAre(R"("v")", "1", R"(["jobs" "a"])"));
}

TEST_F(WaitingRequestsTest, AFlushSparesANewKeyspaceWithTheSameName) {
  start_with(3);
  change(1, "CREATE cache leaderless");
  const auto waiting = held("cache", 1, {"FLUSHDB"});
  change(1, "DROP cache");
  change(1, "CREATE cache leaderless");
  ASSERT_EQ(in("cache", 1).ask("KV.AT all SET k v"), "OK");
  EXPECT_THAT(release(waiting, 1, 1), ElementsAre(StartsWith("-")));
  EXPECT_EQ(in("cache", 1).ask("GET k"), R"("v")");
}

TEST_F(WaitingRequestsTest, ANodeThatMayHaveBeenFencedStartsNothing) {
  start_with(3, [](Options& options) {
    options.fence_after = 3s;
    options.hint_life = 1s;
  });
  const auto waiting = held("fast", 3, {"SET k v", "GET k", "DBSIZE"});
  cluster->isolate(3);
  cluster->run_for(6s);
  EXPECT_THAT(release(waiting, 3, 3), Each(HasSubstr("may have been fenced")));
}

TEST_F(WaitingRequestsTest, ATimeoutEndsThePipelineOfAClientThatHasHungUp) {
  start_with(5);
  change(1, "ALTER db1 replicas=3");
  const auto at = outsider(2);
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"0", "SET k v"}, {"1", "SET k v"}, {"fast", "KV.AT all SET k v"}};
  cluster->isolate(at);
  for (const auto& [keyspace, line] : cases) {
    for (const bool hangs_up : {false, true}) {
      auto sender = in(keyspace, at);
      sender.send(line);
      sender.send("CLIENT UNPAUSE");
      if (hangs_up) {
        cluster->node(at).node->hang_up(sender.conn());
      }
      ASSERT_TRUE(cluster->run_until([&] { return sender.count() == 3; }));
      EXPECT_THAT(sender.last(), StartsWith(hangs_up ? "-TIMEOUT" : "OK")) << keyspace;
      EXPECT_THAT(sender.ask("PING"), StartsWith(hangs_up ? "-TIMEOUT" : "PONG")) << keyspace;
    }
  }
}

TEST_F(WaitingRequestsTest, ForwardedCommandsRunAfterTheirClientHasHungUp) {
  start_with(5);
  change(1, "ALTER db1 replicas=3");
  auto sender = in("1", outsider(2));
  cluster->node(outsider(2)).node->hang_up(sender.conn());
  EXPECT_THAT(sender.packet({"INCR n", "HGET n f", "INCR n"}),
              ElementsAre("1", StartsWith("-WRONGTYPE"), "2"));
}

TEST_F(WaitingRequestsTest, NothingRunsBehindAQuitThatFollowsASelect) {
  start_with(3);
  const auto waiting = held("0", 1, {"SELECT 0", "QUIT", "SET k v"});
  EXPECT_EQ(cluster->ask(1, fmt::format("CLIENT UNBLOCK {}", waiting.conn().value())), "1");
  cluster->run_for(1s);
  EXPECT_TRUE(is_closed(waiting, 1));
  EXPECT_EQ(in("0", 1).ask("EXISTS k"), "0");
}

class MovingTest : public WaitingRequestsTest {
 protected:
  void SetUp() override {
    start_with(3, [](Options& options) { options.maint_notifications = true; });
  }
  TestClient listening() {
    auto one = in("0", 1);
    one.ask("HELLO 3");
    EXPECT_EQ(one.ask("CLIENT MAINT_NOTIFICATIONS ON"), "OK");
    return one;
  }
  void begin_shutdown() {
    cluster->node(1).node->begin_shutdown(cluster->now());
    cluster->run_for(1200ms);
  }
};

TEST_F(MovingTest, StateThatCrossesTheNotificationIsRefusedWithAllThatFollows) {
  const std::vector<std::string> lines = {"SELECT 1", "SUBSCRIBE news", "CLIENT TRACKING ON",
                                          "WATCH k", "KV.LEVEL sequential"};
  std::vector<TestClient> clients;
  clients.reserve(lines.size());
  std::generate_n(std::back_inserter(clients), lines.size(), [this] { return listening(); });
  begin_shutdown();
  for (std::size_t i = 0; i < lines.size(); ++i) {
    ASSERT_THAT(clients[i].last(), HasSubstr("MOVING"));
    EXPECT_THAT(clients[i].packet({"SET k v", lines[i], "SET k other"}),
                ElementsAre("OK", StartsWith("-LOADING"), StartsWith("-LOADING")));
  }
}

TEST_F(MovingTest, ConfigSetAppliesToExistingConnectionsAtAllNodesAndSurvivesARestart) {
  start_with(3);
  const auto current = [this] { return cluster->ask(1, "CONFIG GET maint_notifications"); };
  EXPECT_THAT(current(), HasSubstr("\"no\""));
  EXPECT_THAT(cluster->ask(2, "CONFIG SET maint_notifications maybe"), StartsWith("-ERR"));
  const auto client = listening();
  ASSERT_EQ(cluster->ask(2, "CONFIG SET maint_notifications YES"), "OK");
  begin_shutdown();
  EXPECT_THAT(client.last(), HasSubstr("MOVING"));
  restart_all();
  EXPECT_THAT(current(), HasSubstr("\"yes\""));
}

TEST_F(MovingTest, ConfigSetOverridesTheOptionUntilItIsSetToDefault) {
  const auto client = listening();
  ASSERT_EQ(cluster->ask(2, "CONFIG SET maint_notifications no"), "OK");
  begin_shutdown();
  EXPECT_EQ(client.last(), "OK");
  ASSERT_EQ(cluster->ask(2, "CONFIG SET maint_notifications default"), "OK");
  EXPECT_THAT(cluster->ask(2, "CONFIG GET maint_notifications"), HasSubstr("\"yes\""));
}

TEST_F(MovingTest, AQueuedSelectPreventsTheNotification) {
  auto waiting = listening();
  waiting.send("BLPOP jobs 1.5");
  waiting.send("SELECT 1");
  begin_shutdown();
  cluster->run_for(1s);
  EXPECT_THAT(cluster->replies(1, waiting.conn()), Each(testing::Not(HasSubstr("MOVING"))));
  EXPECT_EQ(waiting.last(), "OK");
}

}  // namespace
}  // namespace kvorum::node::waiting_requests_test
