#include <gmock/gmock.h>

#include "node/tests/cluster_port_fixture.h"

namespace kvorum::node {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

class LanesTest : public ClusterPortFixture {
 protected:
  void SetUp() override { start({1, 1, 1, 1}); }

  void delay_links() {
    for (const NodeId other : {NodeId(2), NodeId(3)}) {
      cluster->delays[{NodeId(1), other}] = cluster->delays[{other, NodeId(1)}] = 10ms;
    }
  }
  // Increments the keys of all four partitions in turn. Returns the simulated time that it took.
  Duration increment_in_turn(TestClient& user, int count, bool in_transactions = false) {
    std::vector<std::string> lines;
    std::vector<std::string> expected;
    for (int i = 0; i < count; ++i) {
      const auto command = fmt::format("INCR {}", "abcd"[i % 4]);
      const auto value = std::to_string(i / 4 + 1);
      if (in_transactions) {
        lines.insert(lines.end(), {"MULTI", command, "EXEC"});
        expected.insert(expected.end(), {"OK", "QUEUED", "[" + value + "]"});
      } else {
        lines.insert(lines.end(), {command, "GET" + command.substr(4)});
        expected.insert(expected.end(), {value, '"' + value + '"'});
      }
    }
    const auto began = cluster->now().mono;
    EXPECT_EQ(user.packet(lines), expected);
    return cluster->now().mono - began;
  }
  std::size_t held_bytes() {
    const auto& memory = connections(1).memory();
    return memory.used(MemoryKind::kRequests) + memory.used(MemoryKind::kOutput);
  }
};

TEST_F(LanesTest, PartitionsCommitTogether) {
  delay_links();
  auto user = client(1);
  EXPECT_LT(increment_in_turn(user, 400), 200ms);
  EXPECT_EQ(user.ask("FLUSHDB"), "OK");
  EXPECT_LT(increment_in_turn(user, 400, true), 200ms);
  cluster->run_for(200ms);
  EXPECT_EQ(held_bytes(), 0U);
}

TEST_F(LanesTest, OtherPortsKeepTheirOrderAndDoNotTimeOutBehindProgress) {
  delay_links();
  TestClient user(*cluster, 1, "0");
  EXPECT_GT(increment_in_turn(user, 320), 6s);
}

TEST_F(LanesTest, TimeoutsDoNotAddUp) {
  auto laned = client(1);
  TestClient ordinary(*cluster, 1, "0");
  stall(4);
  for (auto* user : {&laned, &ordinary}) {
    const auto began = cluster->now().mono;
    EXPECT_EQ(
        user->packet({"INCR a", "KV.AT prefix GET b", "PING", "INCR a", "INCR b", "GET a"}).size(),
        6U);
    EXPECT_LT(cluster->now().mono - began, 6s);
  }
}

TEST_F(LanesTest, AStalledPartitionFailsAlone) {
  auto user = client(1);
  stall(4);
  EXPECT_THAT(user.packet({"INCR b", "INCR a", "INCR b", "GET a", "LPOP b", "GET b"}),
              ElementsAre("1", StartsWith("-UNKNOWN"), "2", StartsWith("-CLUSTERDOWN"),
                          StartsWith("-WRONGTYPE"), "\"2\""));
  EXPECT_THAT(user.ask("INFO commandstats"),
              testing::ContainsRegex("cmdstat_incr:calls=3[^\n]*failed_calls=1"));
}

TEST_F(LanesTest, OtherCommandsWaitForAllLanes) {
  auto user = client(1);
  EXPECT_THAT(
      user.packet({"SET a 1", "RPUSH b x", "KV.RECEIPT", "DBSIZE", "WAIT 2 0", "BLPOP b 0",
                   "SET c 1", "FLUSHDB", "GET c", "WATCH a", "SET a 2", "MULTI", "INCR a", "EXEC"}),
      ElementsAre("OK", "1", HasSubstr("\"partition\" 1"), "2", "2", R"(["b" "x"])", "OK", "OK",
                  "nil", "OK", "OK", "OK", "QUEUED", "nil"));
  cluster->deaf = {{NodeId(3), PartitionId(4)}};
  EXPECT_THAT(user.packet({"SET a 1", "SET b 1", "WAIT 2 100"}), ElementsAre("OK", "OK", "1"));
}

TEST_F(LanesTest, SequentialReadsFollowTheConnectionsPosition) {
  auto user = client(1);
  const std::string read = "KV.RECEIPT KV.AT sequential GET b";
  EXPECT_EQ(user.ask("SET b 1"), "OK");
  EXPECT_THAT(user.ask(read), HasSubstr("\"local\""));
  EXPECT_EQ(user.ask("SET a 1"), "OK");
  EXPECT_THAT(user.ask(read), testing::Not(HasSubstr("\"local\"")));
}

TEST_F(LanesTest, ASequentialReadAfterOverlappingLanesIsConfirmed) {
  EXPECT_THAT(client(1).packet({"INCR a", "INCR b", "KV.RECEIPT KV.AT sequential GET b"}),
              ElementsAre("1", "1", testing::Not(HasSubstr("\"local\""))));
}

TEST_F(LanesTest, AReplyBehindATimeoutDoesNotExtendTheNextOne) {
  auto user = client(1);
  stall(4);
  user.send("INCR a");
  cluster->run_for(200ms);
  user.send("INCR b");
  user.send("INCR a");
  EXPECT_TRUE(cluster->run_until([&] { return user.count() == 4; }, 6s));
}

TEST_F(LanesTest, RecordedRepliesAreLimited) {
  const std::string value(300'000, 'v');
  auto user = client(1);
  EXPECT_THAT(
      user.packet({"SET b " + value, fmt::format("RPUSH c {0} {0} {0}", value), "SET a " + value}),
      ElementsAre("OK", "3", "OK"));
  const auto string = '"' + value + '"';
  const auto list = fmt::format("[{0} {0} {0}]", string);
  const std::pair<std::string, std::string> cases[] = {
      {"GET b", string}, {"KV.AT prefix GET b", string}, {"LRANGE c 0 -1", list}};
  for (const auto& [read, expected] : cases) {
    const auto before = user.count();
    stall(4);
    user.send("GET a");
    for (int i = 0; i < 30; ++i) {
      user.send(read);
    }
    cluster->run_for(100ms);
    EXPECT_EQ(user.count(), before);
    EXPECT_GT(held_bytes(), value.size());
    EXPECT_LT(held_bytes(), 10 * value.size());
    cluster->deaf.clear();
    ASSERT_TRUE(cluster->run_until([&] { return user.count() == before + 31; }, 2s)) << read;
    const auto& replies = cluster->replies(1, user.conn());
    EXPECT_TRUE(replies[before] == string);
    EXPECT_EQ(std::count(replies.end() - 30, replies.end(), expected), 30) << read;
  }
}

TEST_F(LanesTest, AClientThatDoesNotReadGetsNoTimeout) {
  auto user = client(1);
  const auto before = user.count();
  connections(1).full.insert(user.conn());
  for (const auto* line : {"GET a", "INCR b", "GET c"}) {
    user.send(line);
  }
  cluster->run_for(7s);
  EXPECT_EQ(user.count(), before);
  connections(1).full.clear();
  cluster->node(1).node->room(user.conn(), cluster->now());
  cluster->run_for(10ms);
  EXPECT_THAT(cluster->replies(1, user.conn()), ElementsAre("OK", "nil", "1", "nil"));
}

TEST_F(LanesTest, TooManyRepliesOfAppliedWritesDisconnect) {
  connections(1).memory().set_limit(std::size_t{16} << 20);
  auto user = client(1);
  ASSERT_EQ(user.ask("SET b " + std::string(4 << 20, 'v')), "OK");
  stall(4);
  user.send("GET a");
  for (int i = 0; i < 12; ++i) {
    user.send("EVAL redis.call('INCR',KEYS[1])return(redis.call('GET','b')) 1 {b}n");
  }
  EXPECT_TRUE(cluster->run_until([&] { return connections(1).closed.contains(user.conn()); }, 3s));
}

TEST_F(LanesTest, DisconnectingReleasesTheLanes) {
  auto user = client(1);
  stall(4);
  for (const auto* line : {"INCR a", "INCR b", "GET a", "PING", "INCR c"}) {
    user.send(line);
  }
  cluster->run_for(50ms);
  const auto list = cluster->ask(1, "CLIENT LIST");
  EXPECT_EQ(std::ranges::count(list, '\n'), 2) << list;
  EXPECT_THAT(cluster->ask(1, "CLIENT TRACKING ON REDIRECT 4611686018427387905"),
              StartsWith("-ERR"));
  cluster->node(1).node->disconnect(user.conn());
  EXPECT_EQ(held_bytes(), 0U);
  cluster->deaf.clear();
  cluster->run_for(1s);  // the leader resends the entry after an election timeout
  EXPECT_EQ(cluster->ask(1, "GET a"), "\"1\"");
}

TEST_F(LanesTest, TheAdvisorSeesThatAReadHasSucceeded) {
  EXPECT_EQ(client(1).ask("GET user:1"), "nil");
  EXPECT_THAT(cluster->ask(1, "KV.ADVISE"),
              testing::AllOf(HasSubstr(R"("samples" 1)"), HasSubstr(R"("failed_samples" 0)")));
}

TEST_F(LanesTest, ALongReplyOfTheOldestRequestIsNotCopied) {
  const std::string value(4 << 20, 'v');
  auto user = client(1);
  ASSERT_EQ(user.ask("SET b " + value), "OK");
  const auto before = user.count();
  std::size_t recorded = 0;
  user.send("GET b");
  ASSERT_TRUE(cluster->run_until([&] {
    recorded = std::max(recorded, connections(1).memory().used(MemoryKind::kOutput));
    return user.count() > before;
  }));
  EXPECT_EQ(recorded, 0U);
  EXPECT_TRUE(user.last() == '"' + value + '"');
}

TEST_F(LanesTest, AScriptsDenialIsLoggedForItsUser) {
  ASSERT_EQ(cluster->ask(1, "ACL SETUSER u on >p ~* +eval"), "OK");
  EXPECT_THAT(client(1).packet({"AUTH u p", "EVAL redis.call('INCR',KEYS[1]) 1 a"}).back(),
              StartsWith("-"));
  EXPECT_THAT(cluster->ask(1, "ACL LOG"), HasSubstr(R"("object" "incr" "username" "u")"));
}

}  // namespace
}  // namespace kvorum::node
