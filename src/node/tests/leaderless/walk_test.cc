#include "node/base/session/walk.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "kv/machine/test_log.h"
#include "node/tests/test_client.h"

namespace kvorum::node::walk_test {
namespace {

using kv::Spec;

struct Cluster {
  kv::Machine one{PartitionId(1), {}};
  kv::Machine two{PartitionId(2), {}};
  kv::TestLog log_one{one};
  kv::TestLog log_two{two};

  int reads = 0;

  std::string walk(const Spec& spec) {
    const auto command = spec.command();
    Walk walk(command, {PartitionId(1), PartitionId(2)});
    reads = 0;
    while (!walk.done()) {
      const auto& machine = walk.partition() == PartitionId(1) ? one : two;
      machine.read(walk.next(), {}, walk);
      ++reads;
    }
    kv::TextReply reply;
    walk.reply(reply);
    return reply.take();
  }
};

TEST(Walk, PutsTheReadsOfAllPartitionsTogether) {
  Cluster cluster;
  EXPECT_EQ(cluster.walk({Op::kKeys, {"*"}}), "[]");
  cluster.log_one.apply({Op::kSet, {"b", "2"}});
  cluster.log_two.apply({Op::kSet, {"", "3"}});
  cluster.log_two.apply({Op::kSet, {"c", ""}});
  EXPECT_EQ(cluster.walk({Op::kKeys, {"?"}}), "[\"b\", \"c\"]");
  EXPECT_EQ(cluster.walk({Op::kDbSize}), ":3");
  EXPECT_EQ(
      cluster.walk({Op::kDump}),
      "[[\"\", \"3\", :65536, :-1], [\"b\", \"2\", :65536, :-1], [\"c\", \"\", :131072, :-1]]");
}

TEST(Walk, NeedsAReadForSoManyRows) {
  Cluster cluster;
  for (int i = 0; i < 3 * kv::kScanRows; ++i) {
    cluster.log_one.apply({Op::kSet, {std::to_string(i), "v"}});
  }
  EXPECT_EQ(cluster.walk({Op::kDbSize}), ":" + std::to_string(3 * kv::kScanRows));
  EXPECT_GE(cluster.reads, 3);
  EXPECT_LE(cluster.reads, 5);
}

std::size_t count_keys(const std::string& text) {
  std::size_t count = 0;
  for (auto at = text.find("\"key"); at != std::string::npos; at = text.find("\"key", at + 1)) {
    ++count;
  }
  return count;
}

constexpr int kRows = 3 * static_cast<int>(kv::kScanRows);

void fill(TestCluster& cluster, const std::string& keyspace) {
  const auto conn = cluster.connect(1);
  std::vector<std::string> words = {"MSET"};
  for (int i = 0; i < kRows; ++i) {
    words.push_back("key" + std::to_string(i));
    words.emplace_back("v");
  }
  cluster.send(1, conn, {"SELECT", keyspace});
  cluster.send(1, conn, words);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.replies(1, conn).size() == 2; }));
  ASSERT_EQ(cluster.replies(1, conn).back(), "OK");
}

TEST(Walk, LeavesTurnsToOthersAndShowsOneMoment) {
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  fill(cluster, "0");
  for (const auto* command : {"KEYS key*", "KV.DUMP"}) {
    const auto walking = cluster.connect(leader);
    const auto other = cluster.connect(leader);
    cluster.send(leader, walking, words(command));
    const auto before = cluster.turns();
    cluster.send(leader, other, {"SET", "key", "new"});
    cluster.send(leader, other, {"DEL", "key", "key1"});
    ASSERT_TRUE(cluster.run_until([&] { return !cluster.replies(leader, walking).empty(); }));
    EXPECT_GE(cluster.turns(), before + 3);
    EXPECT_EQ(count_keys(cluster.replies(leader, walking)[0]), kRows);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.replies(leader, other).size() == 2; }));
    EXPECT_EQ(cluster.ask(leader, "SET key1 v"), "OK");
  }
}

TEST(Walk, ManyNamedKeysAreReadInSlicesAndAtOneMoment) {
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  fill(cluster, "0");
  for (const std::string command : {"MGET", "EXISTS", "TOUCH"}) {
    std::vector<std::string> words = {command, "nokey"};
    for (int i = 0; i < kRows; ++i) {
      words.push_back("key" + std::to_string(i));
    }
    const auto reading = cluster.connect(leader);
    const auto other = cluster.connect(leader);
    cluster.send(leader, reading, words);
    const auto before = cluster.turns();
    cluster.send(leader, other, {"DEL", "key1", "key" + std::to_string(kRows - 1)});
    ASSERT_TRUE(cluster.run_until([&] { return !cluster.replies(leader, reading).empty(); }));
    EXPECT_GE(cluster.turns(), before + 3) << command;
    const auto reply = cluster.replies(leader, reading)[0];
    std::string all = "[nil";
    for (int i = 0; i < kRows; ++i) {
      all += " \"v\"";
    }
    EXPECT_EQ(reply, command == "MGET" ? all + "]" : std::to_string(kRows));
    ASSERT_TRUE(cluster.run_until([&] { return !cluster.replies(leader, other).empty(); }));
    EXPECT_EQ(cluster.replies(leader, other)[0], "2");
    EXPECT_EQ(cluster.ask(leader, "MSET key1 v key" + std::to_string(kRows - 1) + " v"), "OK");
  }
}

TEST(Walk, ALongAnswerIsToldInPieces) {
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  const std::string tail(200, 'x');
  std::vector<std::string> words = {"MSET"};
  for (int i = 0; i < kRows; ++i) {
    words.push_back("key" + std::to_string(i) + tail);
    words.emplace_back("v");
  }
  const auto conn = cluster.connect(leader);
  cluster.send(leader, conn, words);
  cluster.send(leader, conn, {"KV.RECEIPT", "KEYS", "*"});
  cluster.send(leader, conn, {"SET", "key", "v"});
  auto& connections = *cluster.node(leader).connections;
  std::size_t most = 0;
  std::size_t before = connections.told;
  ASSERT_TRUE(cluster.run_until([&] {
    most = std::max(most, connections.told - std::exchange(before, connections.told));
    return cluster.replies(leader, conn).size() == 3;
  }));
  EXPECT_EQ(count_keys(cluster.replies(leader, conn)[1]), kRows);
  EXPECT_EQ(cluster.replies(leader, conn)[2], "OK");
  EXPECT_LT(most, kRows / 2);
}

TEST(Walk, OfWhoHasGoneStopsNobody) {
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  fill(cluster, "0");
  const auto walking = cluster.connect(leader);
  cluster.send(leader, walking, {"KEYS", "*"});
  const auto before = cluster.turns();
  ASSERT_TRUE(cluster.run_until([&] { return cluster.turns() > before + 1; }));
  EXPECT_TRUE(cluster.replies(leader, walking).empty());
  cluster.node(leader).node->disconnect(walking);
  EXPECT_EQ(cluster.ask(leader, "SET key v"), "OK");
}

TEST(Walk, OfLeaderlessRowsLeavesTurnsToOthers) {
  TestCluster cluster(3);
  cluster.wait_leader();
  fill(cluster, "1");
  for (const auto* command : {"KEYS key*", "KV.DUMP"}) {
    const auto conn = cluster.connect(2);
    cluster.send(2, conn, {"SELECT", "1"});
    const auto before = cluster.turns();
    cluster.send(2, conn, words(command));
    ASSERT_TRUE(cluster.run_until([&] { return cluster.replies(2, conn).size() == 2; }));
    EXPECT_GE(cluster.turns(), before + 2);
    EXPECT_EQ(count_keys(cluster.replies(2, conn)[1]), kRows) << command;
  }
}

TEST(Walk, ALeaderlessCountReadsOnlyPartitionsWithDeadlines) {
  TestCluster cluster(3);
  cluster.wait_leader();
  fill(cluster, "1");
  TestClient client(cluster, 1);
  const auto iterations_to_count = [&](int keys) {
    const auto before = cluster.turns();
    EXPECT_EQ(client.ask("DBSIZE"), std::to_string(keys));
    return cluster.turns() - before;
  };
  ASSERT_EQ(client.ask("DEL key0"), "1");
  EXPECT_LE(iterations_to_count(kRows - 1), 1U);
  for (int i = 1; i <= 100; ++i) {
    ASSERT_EQ(client.ask(fmt::format("SET key{} v PX {}", i, i <= 50 ? 1 : 1'000'000)), "OK");
  }
  EXPECT_GE(iterations_to_count(kRows - 51), 2U);
}

class LongLeaderlessReply : public testing::TestWithParam<std::string> {
 protected:
  static constexpr std::size_t kKeys = 1000;

  void SetUp() override {
    cluster_.wait_leader();
    cluster_.run_for(3s);
    ASSERT_EQ(cluster_.ask(1, "KV.KEYSPACE CREATE long leaderless partitions=8"), "OK");
    client_.emplace(cluster_, 1, "long");
    std::string pairs;
    for (std::size_t i = 0; i < kKeys; ++i) {
      pairs += fmt::format(" key{:x<2000} v", i);
    }
    ASSERT_EQ(client_->ask("KV.AT all MSET" + pairs), "OK");
    replies_before_ = client_->count();
    elements_before_ = cluster_.node(1).connections->told;
    client_->send("KV.RECEIPT KV.AT " + GetParam() + " KEYS *");
  }
  bool has_replied() const { return client_->count() > replies_before_; }

  TestCluster cluster_{3};
  std::optional<TestClient> client_;
  std::size_t replies_before_ = 0;
  std::size_t elements_before_ = 0;
};

TEST_P(LongLeaderlessReply, IsWrittenInPieces) {
  auto& connections = *cluster_.node(1).connections;
  std::size_t most = 0;
  std::size_t before = elements_before_;
  ASSERT_TRUE(cluster_.run_until([&] {
    most = std::max(most, connections.told - std::exchange(before, connections.told));
    return has_replied();
  }));
  EXPECT_EQ(count_keys(client_->last()), kKeys);
  EXPECT_LT(most, kKeys * 3 / 4);
  EXPECT_EQ(client_->ask("PING"), "PONG");
}

TEST_P(LongLeaderlessReply, IsCompletedAfterItsTimeoutAndAfterADrop) {
  auto& node = cluster_.node(1);
  ASSERT_TRUE(cluster_.run_until([&] { return node.connections->told > elements_before_; }));
  node.connections->full.insert(client_->conn());
  cluster_.run_for(30s);
  ASSERT_FALSE(has_replied());
  ASSERT_EQ(cluster_.ask(1, "KV.KEYSPACE DROP long"), "OK");
  ASSERT_TRUE(cluster_.run_until([&] { return has_replied(); }));
  EXPECT_EQ(count_keys(client_->last()), kKeys);
}

INSTANTIATE_TEST_SUITE_P(Levels, LongLeaderlessReply, testing::Values("one", "quorum"));

}  // namespace
}  // namespace kvorum::node::walk_test
