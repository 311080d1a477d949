// Scripts without declared keys in a keyspace of several partitions.
#include <gmock/gmock.h>

#include "base/checksum.h"
#include "base/sha1.h"
#include "kv/commands/scripts.h"
#include "kv/machine/evaluation/redirect.h"
#include "kv/machine/machine.h"
#include "node/base/version.h"
#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node::script_redirects_test {
namespace {

using testing::_;
using testing::AllOf;
using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// The key b is in the first partition, c in the second, d in the third and a in the last.
constexpr PartitionId kFirst(1);
constexpr PartitionId kLast(4);
constexpr const char* kCall = "return(redis.call(unpack(ARGV)))";

std::string eval(const std::string& call) { return fmt::format("EVAL {} 0 {}", kCall, call); }
std::string eval_ro(const std::string& call) { return fmt::format("EVAL_RO {} 0 {}", kCall, call); }

class KeylessScript : public testing::Test {
 protected:
  void SetUp() override { await_version(kNewestVersion); }
  void TearDown() override {
    for (std::uint32_t id = 1; id <= 3; ++id) {
      EXPECT_THAT(cluster.node(id).notes, Not(HasSubstr("ALARM")));
    }
  }

  void await_version(std::uint32_t version) {
    ASSERT_TRUE(cluster.run_until([&] {
      return status_word(cluster.ask(1, "KV.STATUS"), "cluster-version") == std::to_string(version);
    }));
    cluster.run_for(3s);
  }
  TestClient at(std::uint32_t node) { return {cluster, node, "main"}; }
  std::uint32_t leader_of(PartitionId id) {
    return cluster.node(1).node->group(id)->leader().value();
  }
  std::uint32_t follower_of(PartitionId id) { return leader_of(id) % 3 + 1; }
  std::string ask(const std::vector<std::string>& args) {
    const auto conn = cluster.connect(1);
    cluster.send(1, conn, args);
    const bool replied = cluster.run_until([&] { return !cluster.replies(1, conn).empty(); });
    return replied ? cluster.replies(1, conn).front() : "no reply";
  }

  TestCluster cluster{3, 1, [](Options& options) { options.main.partitions = 4; }};
};

TEST_F(KeylessScript, RunsInThePartitionOfItsFirstKeyInEveryForm) {
  ASSERT_EQ(ask({"FUNCTION", "LOAD",
                 "#!lua name=l\nlocal function f(_, args) return redis.call(unpack(args)) end "
                 "redis.register_function('write', f) "
                 "redis.register_function{function_name='read', callback=f, flags={'no-writes'}}"}),
            "\"l\"");
  const auto sha = sha1_hex(kCall);
  for (std::uint32_t node = 1; node <= 3; ++node) {
    for (const std::string key : {"a", "b", "c", "d"}) {
      EXPECT_THAT(
          at(node).packet({eval("INCR " + key), fmt::format("EVALSHA {} 0 INCR {}", sha, key),
                           "FCALL write 0 INCR " + key, eval_ro("GET " + key),
                           fmt::format("EVALSHA_RO {} 0 GET {}", sha, key),
                           "KV.AT sequential FCALL_RO read 0 GET " + key, "DEL " + key}),
          ElementsAre("1", "2", "3", "\"3\"", "\"3\"", "\"3\"", "1"));
    }
  }
}

TEST_F(KeylessScript, StaysInOnePartition) {
  const std::string both = "EVAL redis.call('INCR',ARGV[1])redis.call('INCR',ARGV[2]) 0 ";
  EXPECT_THAT(at(1).packet({both + "a b", both + "b a", both + "a c", eval("MSET a 1 b 1"),
                            eval("DBSIZE"), fmt::format("EVAL {} 1 b INCR a", kCall)}),
              AllOf(testing::SizeIs(6), testing::Each(StartsWith("-CROSSSLOT"))));
  EXPECT_EQ(at(1).ask("DBSIZE"), "0");
}

TEST_F(KeylessScript, CanNeitherCatchNorImitateTheRedirect) {
  EXPECT_EQ(ask({"EVAL", "return redis.pcall('INCR', 'a')", "0"}), "1");
  EXPECT_EQ(ask({"EVAL", "if not pcall(redis.call, 'INCR', 'a') then return 0 end", "0"}), "nil");
  EXPECT_EQ(ask({"EVAL_RO", "return select(2, pcall(redis.call, 'GET', 'a'))", "0"}), "\"2\"");
  const auto text = to_string(kv::redirect_to(slot_of("b")));
  EXPECT_EQ(ask({"EVAL", "redis.call('INCR', 'b') return {err = ARGV[1]}", "0", text}), "-" + text);
  EXPECT_EQ(ask({"GET", "b"}), "\"1\"");
}

TEST_F(KeylessScript, KeepsItsPlaceInAPipeline) {
  EXPECT_THAT(at(2).packet({"INCR b", "GET b", eval("INCR a"), "INCR b", "GET a", eval_ro("GET a"),
                            "GET b", "INCR b", eval_ro("GET a"), "INCR b", eval("INCR b"),
                            eval("INCR a"), "MULTI", "INCR b", "EXEC"}),
              ElementsAre("1", "\"1\"", "1", "2", "\"1\"", "\"1\"", "\"2\"", "3", "\"1\"", "4", "5",
                          "2", "OK", "QUEUED", "[6]"));
}

TEST_F(KeylessScript, HasAnUnknownOutcomeAfterATimeoutAndHoldsLaterWritesUntilThen) {
  const auto node = follower_of(kLast);
  auto client = at(node);
  cluster.deaf = {{NodeId(node), kLast}};
  client.send(eval("INCR a"));
  cluster.run_for(1s);
  const auto before = client.count();
  client.send("INCR b");
  cluster.run_for(1s);
  EXPECT_EQ(at(node).ask("GET b"), "nil");
  ASSERT_TRUE(cluster.run_until([&] { return client.count() > before; }));
  EXPECT_THAT(cluster.replies(node, client.conn())[before], StartsWith("-UNKNOWN"));
  cluster.deaf.clear();
  EXPECT_EQ(at(node).ask("GET a"), "\"1\"");
}

TEST_F(KeylessScript, RunsOnceWhenALeaderFailsAtAnyStep) {
  int count = 0;
  for (const auto partition : {kFirst, kLast}) {
    for (std::uint64_t turns = 0; turns < 12; ++turns) {
      const auto leader = leader_of(partition);
      auto client = at(follower_of(partition));
      const auto before = client.count();
      client.send(eval("INCR a"));
      const auto until = cluster.turns() + turns;
      cluster.run_until([&] { return cluster.turns() >= until; });
      cluster.crash(leader);
      ASSERT_TRUE(cluster.run_until([&] { return client.count() > before; }));
      EXPECT_EQ(client.last(), std::to_string(++count));
      cluster.start(leader);
      cluster.run_for(3s);
    }
  }
}

TEST_F(KeylessScript, IsNotRepeatedByARetryThatWouldChooseAnotherKey) {
  ASSERT_EQ(at(1).ask("KV.ONCE OPEN 7"), "7");
  ASSERT_EQ(at(1).ask("KV.ONCE 7 1 " + eval("INCRBY a 5")), "5");
  for (const std::string key : {"a", "b", "c"}) {
    EXPECT_EQ(at(2).ask("KV.ONCE 7 1 " + eval("INCR " + key)), "5");
  }
  for (std::uint32_t node = 1; node <= 2; ++node) {
    EXPECT_THAT(at(node).packet({"MULTI", eval("INCR a"), "KV.ONCE 7 2 EXEC", "DBSIZE"}),
                ElementsAre("OK", "QUEUED", "[6]", "1"));
  }
}

TEST_F(KeylessScript, IsNotReportedAsFailedByARefusedRetry) {
  ASSERT_EQ(at(1).ask("ACL SETUSER app on >secret ~* +@all"), "OK");
  auto client = at(1);
  const auto attempt = "KV.ONCE 7 1 " + eval("INCR a");
  ASSERT_THAT(client.packet({"AUTH app secret", "KV.ONCE OPEN 7", attempt}),
              ElementsAre("OK", "7", "1"));
  ASSERT_EQ(at(1).ask("ACL SETUSER app -eval"), "OK");
  EXPECT_THAT(client.ask(attempt), StartsWith("-UNKNOWN"));
  ASSERT_EQ(at(1).ask("ACL SETUSER app +eval"), "OK");
  EXPECT_EQ(client.ask(attempt), "1");
}

TEST_F(KeylessScript, TakesAlongATransactionThatNamesNoKey) {
  auto client = at(2);
  EXPECT_THAT(
      client.packet({"MULTI", "CLIENT SETNAME n", eval("INCR a"), eval("INCR b"), "EXEC"}).back(),
      AllOf(StartsWith("[OK"), HasSubstr("1"), HasSubstr("-CROSSSLOT")));
  EXPECT_EQ(client.packet({"MULTI", eval_ro("GET a"), "EXEC"}).back(), "[\"1\"]");
  EXPECT_THAT(client.packet({"MULTI", eval("INCR a"), "GET b", "EXEC"}).back(),
              StartsWith("[-CROSSSLOT"));
  EXPECT_THAT(client.packet({"WATCH b", "MULTI", eval("INCR a"), "EXEC"}).back(),
              StartsWith("[-CROSSSLOT"));
}

TEST_F(KeylessScript, TakesAlongATransactionThatSpansEntries) {
  constexpr std::size_t kValueBytes = std::size_t{512} << 10;
  std::vector<std::string> lines(
      kMaxEntryBytes / 2 / kValueBytes + 3,
      "EVAL return(redis.call('INCR','a')) 0 " + std::string(kValueBytes, 'x'));
  lines.front() = "MULTI";
  lines.back() = "EXEC";
  EXPECT_THAT(at(1).packet(lines).back(), EndsWith(fmt::format("{}]", lines.size() - 2)));
}

TEST_F(KeylessScript, HasTheReceiptAndTheReplicasOfItsPartition) {
  auto client = at(leader_of(kLast));
  const auto names_last = testing::ContainsRegex("partition[^0-9]+4");
  EXPECT_THAT(client.packet(
                  {"KV.RECEIPT " + eval("INCR a"), "KV.RECEIPT " + eval_ro("GET a"), "WAIT 2 200"}),
              ElementsAre(AllOf(StartsWith("[1"), names_last),
                          AllOf(StartsWith("[\"1\""), names_last), "2"));
  cluster.deaf = {{NodeId(follower_of(kLast)), kLast}};
  EXPECT_THAT(client.packet({eval("INCR a"), "WAIT 2 200"}), ElementsAre("2", "1"));
}

TEST_F(KeylessScript, KeepsItsCallersPermissionsAndLogsADenialOnce) {
  ASSERT_EQ(at(1).ask("ACL SETUSER app on >secret ~a +@all"), "OK");
  EXPECT_THAT(at(1).packet({"AUTH app secret",
                            "EVAL redis.pcall('INCR','{a}x')return(redis.call('INCR','a')) 0",
                            "DBSIZE", "ACL LOG"}),
              ElementsAre("OK", "1", "1", testing::ContainsRegex("count[^0-9]+1")));
}

TEST_F(KeylessScript, PublishesOnceAndInTheConnectionsOrder) {
  const auto lagging = follower_of(kLast);
  auto subscriber = at(lagging);
  auto publisher = at(leader_of(kLast));
  subscriber.ask("SUBSCRIBE news");
  cluster.deaf = {{NodeId(lagging), kLast}};
  const std::string publish =
      "EVAL redis.call('PUBLISH','news',ARGV[1])redis.call('INCR',ARGV[2]) 0 ";
  publisher.send(publish + "first a");
  publisher.send(publish + "second b");
  cluster.run_for(100ms);
  cluster.deaf.clear();
  cluster.run_for(2s);
  EXPECT_THAT(cluster.replies(lagging, subscriber.conn()),
              ElementsAre("OK", _, HasSubstr("first"), HasSubstr("second")));
}

TEST_F(KeylessScript, BringsItsTextToThePartition) {
  auto client = at(follower_of(kLast));
  ASSERT_EQ(client.ask(eval("INCR b")), "1");
  EXPECT_EQ(client.ask(fmt::format("EVALSHA {} 0 INCR a", sha1_hex(kCall))), "1");
  const auto* machine = cluster.node(leader_of(kLast)).node->machine(kLast);
  EXPECT_NE(machine->scripts().find(sha1_hex(kCall)), nullptr);
}

}  // namespace
}  // namespace kvorum::node::script_redirects_test
