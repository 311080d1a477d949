// What stays in order when the commands of a pipeline overlap.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "node/replication/leaderless/operation.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::pipeline_order_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// The keys b and c are in different partitions.
class PipelineOrder : public PlacementFixture {
 protected:
  void SetUp() override { start(3); }
  TestClient at(std::uint32_t node, const std::string& keyspace = "0") {
    return {*cluster, node, keyspace};
  }
  void delay(std::uint32_t from, std::uint32_t to, Duration by) {
    cluster->delays[{NodeId(from), NodeId(to)}] = by;
  }
  void delay_all() {
    for (const auto from : nodes) {
      for (const auto to : nodes) {
        delay(from, to, 50ms);
      }
    }
  }
  // The payloads, which are single characters.
  std::string messages(std::uint32_t node, const TestClient& subscriber) {
    cluster->run_for(1s);
    std::string all;
    for (const auto& reply : cluster->replies(node, subscriber.conn())) {
      all += reply.starts_with(R"(["message")") ? reply.substr(reply.size() - 3, 1) : "";
    }
    return all;
  }
  // A node without a replica of the keyspace `single`.
  std::uint32_t create_single(const std::string& options) {
    EXPECT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE single leaderless n=1 partitions=1 " + options),
              "OK");
    cluster->run_for(2s);
    delay_all();
    auto reader = at(1, "single");
    const auto began = cluster->now().mono;
    reader.ask("GET k");
    return cluster->now().mono - began >= 100ms ? 1 : 2;
  }
};

TEST_F(PipelineOrder, PassiveCommandsReplyInTheirTurn) {
  for (const auto* keyspace : {"0", "fast"}) {
    EXPECT_THAT(
        at(2, keyspace)
            .packet({"SET b 1", "PING", "GET b", "ECHO e", "TIME", "SET b 2", "PING p", "GET b",
                     "UNWATCH"}),
        ElementsAre("OK", "PONG", "\"1\"", "\"e\"", StartsWith("["), "OK", "\"p\"", "\"2\"", "OK"));
  }
}

TEST_F(PipelineOrder, ConnectionCommandsTakeEffectBetweenTheirNeighbours) {
  auto user = at(2);
  EXPECT_THAT(
      user.packet({"SET b 1", "CLIENT GETNAME", "CLIENT SETNAME ann", "SET b 2", "CLIENT GETNAME"}),
      ElementsAre("OK", "nil", "OK", "OK", "\"ann\""));
  EXPECT_THAT(user.packet({"SET b 3", "KV.LEVEL", "KV.LEVEL READ prefix", "KV.RECEIPT GET b",
                           "KV.LEVEL READ nonsense", "KV.LEVEL default", "KV.RECEIPT GET b"}),
              ElementsAre("OK", Not(HasSubstr("prefix")), "OK", HasSubstr("prefix"),
                          StartsWith("-"), "OK", Not(HasSubstr("prefix"))));
  EXPECT_THAT(user.packet({"SET b 4", "SELECT 0", "GET b", "SELECT 1", "GET b"}),
              ElementsAre("OK", "OK", "\"4\"", "OK", "nil"));
}

TEST_F(PipelineOrder, ASelectOfTheSameKeyspaceWaitsForItsDrop) {
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE scratch"), "OK");
  EXPECT_THAT(at(2, "scratch").packet({"KV.KEYSPACE DROP scratch", "SELECT scratch"}),
              ElementsAre("OK", "-ERR no such keyspace"));
}

TEST_F(PipelineOrder, PassiveCommandsOutlastTheWritesAroundThem) {
  auto writer = at(2);
  cluster->isolate(2);
  EXPECT_THAT(writer.packet({"SET b 1", "PING", "GET b", "SET b 2", "PING"}),
              ElementsAre(StartsWith("-"), "PONG", StartsWith("-"), StartsWith("-"), "PONG"));
}

TEST_F(PipelineOrder, WatchesAndTheirTransactionTakeTwoRoundTrips) {
  delay_all();
  cluster->run_for(3s);
  auto user = at(leader(1));
  ASSERT_THAT(user.packet({"WATCH b", "UNWATCH"}), ElementsAre("OK", "OK"));
  std::vector<std::string> lines;
  for (int i = 0; i < 20; ++i) {
    lines.push_back(fmt::format("WATCH {{b}}{}", i));
    lines.push_back(fmt::format("GET {{b}}{}", i));
  }
  lines.insert(lines.end(), {"MULTI", "SET b 1", "EXEC"});
  const auto began = cluster->now().mono;
  EXPECT_EQ(user.packet(lines).back(), "[OK]");
  EXPECT_EQ((cluster->now().mono - began) / 100ms, 2);
}

TEST_F(PipelineOrder, APipelinedWatchSeesOnlyLaterChanges) {
  const std::vector<std::pair<std::vector<std::string>, std::string>> cases = {
      {{"SET b 1", "WATCH b"}, "[OK]"},
      {{"SET b 1", "DEL b", "WATCH b", "SET {b}2 1"}, "[OK]"},
      {{"DEL b", "WATCH b", "SET b 1", "DEL b"}, "nil"},
      {{"WATCH b", "GET b", "PING", "SET b 2"}, "nil"},
      {{"WATCH {b}2", "WATCH b", "SET b 3"}, "nil"},
      {{"WATCH b", "UNWATCH", "SET b 4"}, "[OK]"},
      {{"WATCH b", "RESET", "SET b 5"}, "[OK]"},
      {{"SET b 6", "UNWATCH", "WATCH b", "SET b 7"}, "nil"},
      {{"WATCH b", "UNWATCH", "WATCH {b}2", "SET b 8"}, "[OK]"},
      {{"WATCH b", "UNWATCH", "WATCH {b}2", "SET {b}2 9"}, "nil"}};
  for (const auto node : nodes) {
    auto user = at(node);
    for (auto [lines, expected] : cases) {
      lines.insert(lines.end(), {"MULTI", "SET {b}3 1", "EXEC"});
      EXPECT_EQ(user.packet(lines).back(), expected) << testing::PrintToString(lines);
    }
  }
}

TEST_F(PipelineOrder, AWatchBehindAWriteThatTimesOutAbortsExec) {
  auto user = at(2);
  cluster->isolate(2);
  EXPECT_THAT(user.packet({"SET b 1", "WATCH b", "WATCH {b}2"}),
              ElementsAre(StartsWith("-"), StartsWith("-NOLEADER"), StartsWith("-NOLEADER")));
  cluster->heal();
  cluster->run_for(5s);
  EXPECT_EQ(user.packet({"MULTI", "SET {b}3 1", "EXEC"}).back(), "nil");
}

TEST_F(PipelineOrder, NoWriteStartsBehindLongEchoesThatTheClientDoesNotRead) {
  auto writer = at(2);
  writer.send("SET b 1");
  for (int i = 0; i < 10; ++i) {
    cluster->send(2, writer.conn(), {"ECHO", std::string(500'000, 'e')});
  }
  writer.send("SET b 2");
  cluster->node(2).connections->full.insert(writer.conn());
  cluster->run_for(500ms);
  EXPECT_EQ(at(1).ask("GET b"), "\"1\"");
}

TEST_F(PipelineOrder, MessagesKeepTheirOrderAcrossTheLogsAndTheRelay) {
  ASSERT_EQ(cluster->ask(1, "KV.LEAD"), "OK");
  auto near = at(2);
  auto far = at(3);
  near.ask("SUBSCRIBE news");
  far.ask("SUBSCRIBE news");
  delay(1, 3, 200ms);  // the logs reach node 3 long after the relay of node 2
  auto writer = at(2);
  EXPECT_THAT(
      writer.packet({"PUBLISH news 1", "SET b 1", "PUBLISH news 2", "SET c 1", "PUBLISH other x",
                     "SET c 2", "PUBLISH news 3", "GET c", "PUBLISH news 4"}),
      ElementsAre("2", "OK", "2", "OK", "0", "OK", "2", "\"2\"", "2"));
  EXPECT_EQ(writer.ask("PUBLISH news 5"), "2");
  EXPECT_EQ(messages(2, near), "12345");
  EXPECT_EQ(messages(3, far), "12345");
}

TEST_F(PipelineOrder, APublishBehindWeakReadsNeedsNoQuorum) {
  auto writer = at(2);
  auto subscriber = at(3);
  subscriber.ask("SUBSCRIBE news");
  cluster->isolate(2);
  EXPECT_THAT(writer.packet({"PUBLISH news 1", "KV.AT prefix GET b", "PUBLISH news 2"}),
              ElementsAre("1", "nil", "0"));
}

TEST_F(PipelineOrder, APublishLeavesTheLastReceiptAsItIs) {
  for (const auto* line : {"SET b 1", "GET b"}) {
    const auto replies =
        at(2).packet({fmt::format("KV.RECEIPT {}", line), "PUBLISH news 1", "KV.RECEIPT"});
    EXPECT_THAT(replies.front(), testing::EndsWith(replies.back() + "]"));
  }
}

TEST_F(PipelineOrder, APublishNeedsNoQuorumWhileThereIsNoLeader) {
  auto writer = at(2);
  cluster->isolate(2);
  cluster->run_for(3s);
  EXPECT_THAT(writer.packet({"GET b", "PUBLISH news 1", "SET b 1", "PUBLISH news 2"}),
              ElementsAre(StartsWith("-"), "0", StartsWith("-"), "0"));
}

TEST_F(PipelineOrder, ASteadyPublisherLeavesTheLogAfterItsWrite) {
  delay_all();
  auto writer = at(leader(1));
  const auto publish = [&] {
    for (int i = 0; i < 50; ++i) {
      writer.send("PUBLISH news m");
      cluster->run_for(20ms);
    }
    return group(1, 1)->last_index().value();
  };
  writer.send("SET b 1");
  const auto last_index = publish();
  EXPECT_LE(publish(), last_index + 2);  // the leader also adds entries of its own
}

TEST_F(PipelineOrder, ALongMessageStaysOutOfTheLog) {
  auto writer = at(2);
  for (const auto& [bytes, entries] : {std::pair(10'000U, 1U), std::pair(20'000U, 0U)}) {
    const auto before = group(2, 1)->last_index().value();
    EXPECT_THAT(writer.packet({"GET b", "PUBLISH news " + std::string(bytes, 'm')}),
                ElementsAre("nil", "0"));
    EXPECT_EQ(group(2, 1)->last_index().value() - before, entries) << bytes;
  }
}

TEST_F(PipelineOrder, EachConfirmedSubscriptionGetsMessagesAndTheLastMakesCountsExact) {
  auto earlier = at(1);
  earlier.packet({"SUBSCRIBE a", "SUBSCRIBE b", "SUBSCRIBE c"});
  earlier.ask("UNSUBSCRIBE a");
  delay(1, 2, 200ms);  // after the ReadIndex rounds
  ASSERT_EQ(cluster->ask(1, "KV.LEAD"), "OK");
  auto subscriber = at(1);
  auto writer = at(2);
  for (const auto* line : {"SUBSCRIBE a", "SUBSCRIBE b", "SUBSCRIBE c"}) {
    subscriber.send(line);
  }
  ASSERT_TRUE(cluster->run_until([&] { return subscriber.count() > 1; }));
  writer.send("PUBLISH a 1");
  ASSERT_TRUE(cluster->run_until([&] { return subscriber.count() > 3; }));
  EXPECT_EQ(at(2).ask("PUBSUB NUMSUB a b c"), R"(["a" 1 "b" 2 "c" 2])");
  EXPECT_EQ(messages(1, subscriber), "1");
  subscriber.packet({"UNSUBSCRIBE a", "UNSUBSCRIBE b"});
  EXPECT_EQ(at(2).ask("PUBSUB NUMSUB a b c"), R"(["a" 0 "b" 1 "c" 2])");
}

TEST_F(PipelineOrder, UnsubscribesOverlapWhileTheLogIsBusy) {
  ASSERT_EQ(cluster->ask(1, "KV.LEAD"), "OK");
  delay_all();
  auto subscriber = at(1);
  auto writer = at(1);
  constexpr std::size_t kCommands = 20;
  writer.send("SET b 1");
  cluster->run_for(1s);
  const auto began = cluster->now().mono;
  for (std::size_t i = 0; i < kCommands; ++i) {
    subscriber.send("UNSUBSCRIBE a");
    subscriber.send("SUBSCRIBE a");
  }
  ASSERT_TRUE(cluster->run_until([&] {
    if (cluster->turns() % 4 == 0) {
      writer.send("SET b 1");
    }
    return subscriber.count() > 2 * kCommands;
  }));
  EXPECT_LE((cluster->now().mono - began) / 100ms, 4);
}

TEST_F(PipelineOrder, LeaderlessCommandsThatShareAKeyKeepTheirOrder) {
  auto writer = at(create_single("conflict=merge"), "single");
  EXPECT_THAT(writer.packet({"SET a 1", "SET b 2", "MGET a b", "MSET b 3 c 4", "PING", "GET c",
                             "DEL a b c", "EXISTS a b c"}),
              ElementsAre("OK", "OK", R"(["1" "2"])", "OK", "PONG", "\"4\"", "3", "0"));
  auto local = at(3, "fast");
  EXPECT_THAT(
      local.packet({"KV.AT all GET a", "SET b 1", "SET a 1", "KV.AT all MGET c b", "DEL b"}),
      ElementsAre("nil", "OK", "OK", R"([nil "1"])", "1"));
}

TEST_F(PipelineOrder, TheWritesOfASessionShareASyncAndKeepTheirOrder) {
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE talk leaderless level=session durability=fsync"),
            "OK");
  cluster->run_for(2s);
  auto writer = at(1, "talk");
  ASSERT_EQ(writer.ask("SET first 0"), "OK");
  const auto syncs = [this] {
    const auto info = cluster->ask(1, "INFO stats");
    const ByteView field = "disk_syncs:";
    return std::stoll(info.substr(info.find(field) + field.size()));
  };
  std::vector<std::string> lines;
  for (int i = 1; i <= 50; ++i) {
    lines.push_back(fmt::format("SET k{} {}", i % 10, i));
  }
  const auto before = syncs();
  EXPECT_THAT(writer.packet(lines), testing::Each("OK"));
  EXPECT_LE(syncs() - before, 3);
  cluster->run_for(1s);
  EXPECT_THAT(at(2, "talk").packet({"GET k0", "GET k1"}), ElementsAre(R"("50")", R"("41")"));
}

// The level, and for how many milliseconds the disk is frozen before the crash.
class CausalPipeline : public PipelineOrder,
                       public testing::WithParamInterface<std::pair<std::string, int>> {};
INSTANTIATE_TEST_SUITE_P(, CausalPipeline,
                         testing::Values(std::pair<std::string, int>("one", 50),
                                         std::pair<std::string, int>("one", 1500),
                                         std::pair<std::string, int>("quorum", 50)));

TEST_P(CausalPipeline, NoEffectOutlivesAnUnconfirmedCauseAheadOfIt) {
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE talk leaderless level=causal n=2 partitions=16"),
            "OK");
  cluster->run_for(2s);
  auto writer = at(1, "talk");
  std::map<std::string, std::string> key_at;
  for (int i = 0; i < kKeys; ++i) {
    key_at[writer.ask(fmt::format("KV.SEARCH k{}", i))] = fmt::format("k{}", i);
  }
  const auto cause = key_at.at("[[1] [2]]");
  const auto effect = key_at.at("[[1] [3]]");
  ASSERT_THAT(writer.packet({"SET " + cause + " old", "SET " + effect + " old"}),
              testing::Each("OK"));
  cluster->run_for(1s);
  delay(1, 2, 60s);
  cluster->node(1).disk_held = true;
  writer.send(fmt::format("KV.AT {} SET {} new", GetParam().first, cause));
  writer.send(fmt::format("KV.AT {} SET {} new", GetParam().first, effect));
  cluster->run_for(GetParam().second * 1ms);
  cluster->crash(1);
  cluster->delays.clear();
  cluster->node(1).disk_held = false;
  cluster->start(1);
  cluster->run_for(3s);
  EXPECT_THAT(at(3, "talk").packet({"GET " + effect, "GET " + cause}), testing::Each(R"("old")"));
}

TEST_F(PipelineOrder, NoLeaderlessWriteOvertakesAReadInASession) {
  const auto origin = create_single("conflict=lww");
  for (const auto& [level, round_trips] : {std::pair("quorum", 1), std::pair("session", 2)}) {
    auto writer = at(origin, "single");
    const auto began = cluster->now().mono;
    EXPECT_THAT(writer.packet({fmt::format("KV.AT {} GET a", level), "SET b 1"}),
                ElementsAre("nil", "OK"));
    EXPECT_EQ((cluster->now().mono - began) / 100ms, round_trips) << level;
  }
}

TEST_F(PipelineOrder, AConnectionHasALimitedNumberOfRemoteReads) {
  const auto origin = create_single("conflict=lww");
  constexpr auto kLimit = LeaderlessOperation::kMaxRemoteReads;
  for (const auto& [reads, round_trips] : {std::pair(kLimit, 1), std::pair(kLimit + 1, 2)}) {
    std::vector<std::string> lines;
    while (lines.size() < reads) {
      lines.push_back(fmt::format("GET k{}", lines.size()));
    }
    auto reader = at(origin, "single");
    reader.packet(lines);  // the node learns that the values are small
    const auto began = cluster->now().mono;
    EXPECT_THAT(reader.packet(lines), testing::Each("nil"));
    EXPECT_EQ((cluster->now().mono - began) / 100ms, round_trips) << reads;
  }
}

TEST_F(PipelineOrder, AConnectionHasALimitedNumberOfBytesOnTheirWay) {
  auto sender = at(create_single("conflict=lww"), "single");
  const auto round_trips = [&](const std::vector<std::string>& lines) {
    const auto began = cluster->now().mono;
    EXPECT_THAT(sender.packet(lines), testing::Each(testing::Not(StartsWith("-"))));
    return (cluster->now().mono - began) / 100ms;
  };
  for (const auto& [bytes, expected] : {std::pair(100'000U, 1), std::pair(200'000U, 2)}) {
    const std::string value(bytes, 'v');
    EXPECT_EQ(round_trips({"SET a " + value, "SET b " + value, "SET c " + value}), expected);
    sender.ask("GET a");
    EXPECT_EQ(round_trips({"GET a", "GET b", "GET c"}), expected);
  }
}

TEST_F(PipelineOrder, AConnectionHasALimitedNumberOfQuorumReads) {
  delay_all();
  for (const auto& [reads, round_trips] : {std::pair(1024U, 1), std::pair(1025U, 2)}) {
    auto reader = at(1, "fast");
    const auto began = cluster->now().mono;
    EXPECT_THAT(reader.packet(std::vector<std::string>(reads, "KV.AT quorum GET k")),
                testing::Each("nil"));
    EXPECT_EQ((cluster->now().mono - began) / 100ms, round_trips) << reads;
  }
}

}  // namespace kvorum::node::pipeline_order_test
