#include "node/tests/forwarding_fixture.h"

namespace kvorum::node::partition_scope_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

class PartitionScopeTest : public ForwardingFixture {
 protected:
  void SetUp() override {
    ForwardingFixture::SetUp();
    ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE ALTER main scope=partition"), "OK");
  }
};

TEST_F(PartitionScopeTest, DividesCommandsWithAndWithoutPlacement) {
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE cache partitions=12 scope=partition"), "OK");
  restart_all();
  for (const auto* keyspace : {"main", "cache"}) {
    EXPECT_THAT(TestClient(*cluster, origin, keyspace)
                    .packet({"MSET a 1 b 2 c 3 a 4", "INCR b", "MGET c d a b a", "EXISTS a a d b",
                             "TOUCH a b", "UNLINK a d", "DEL a b c", "KV.RECEIPT MGET a b"}),
                ElementsAre("OK", "3", R"(["3" nil "4" "3" "4"])", "3", "2", "1", "2",
                            HasSubstr(R"("scope" "partition")")));
  }
  expect_nothing_held();
}

TEST_F(PartitionScopeTest, DividesTransactionsOfIndependentKeys) {
  EXPECT_THAT(plain(origin)
                  .packet({"MULTI", "PING", "MSET a 1 b 2", "EXPIRE b 100", "HSET c f v",
                           "HGETALL c", "MGET b a", "DEL a d", "INCR c", "EXEC"})
                  .back(),
              StartsWith(R"([PONG OK 1 1 ["f" "v"] ["2" "1"] 1 -WRONGTYPE)"));
}

TEST_F(PartitionScopeTest, EverythingElseStaysInOnePartition) {
  const std::vector<std::vector<std::string>> cases = {
      {"MSETNX a 1 b 2"},
      {"RENAME a b"},
      {"KV.ONCE OPEN 1", "KV.ONCE 1 1 MSET a 1 b 2"},
      {"WATCH a", "MULTI", "MSET a 1 b 2", "EXEC"},
      {"MULTI", "SET a 1", "RENAME a b", "EXEC"},
      {"MULTI", "MSET a 1 b 2", "PUBLISH x y", "EXEC"},
      {"KV.KEYSPACE ALTER main scope=keyspace", "MSET a 1 b 2"}};
  EXPECT_THAT(client(origin).ask("MGET a b"), StartsWith("-CROSSSLOT"));
  for (const auto& lines : cases) {
    EXPECT_THAT(plain(origin).packet(lines).back(), StartsWith("-CROSSSLOT")) << lines.front();
  }
  EXPECT_THAT(plain(origin).ask("MGET a b"), testing::ContainsRegex("hash tag.*scope=transaction"));
  EXPECT_THAT(plain(origin).ask("RENAME a b"), testing::EndsWith("{user1}:b"));
  EXPECT_EQ(cluster->ask(origin, "DBSIZE"), "0");
  EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE ALTER main scope=x"),
              HasSubstr("use keyspace, transaction or partition"));
  EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE CREATE x leaderless scope=partition"),
              HasSubstr("not a valid option"));
}

TEST_F(PartitionScopeTest, APartlyExecutedWriteIsUnknown) {
  auto one = plain(origin);
  lose_replicas();
  cluster->run_for(3s);
  EXPECT_THAT(one.ask("MSET b 1 a 1 c 1 d 1"), StartsWith("-UNKNOWN"));
  EXPECT_THAT(one.ask("MGET b a c d"), StartsWith("-NOLEADER"));
  regain_replicas();
  cluster->run_for(3s);
  EXPECT_THAT(one.ask("MGET b a c d"), testing::AllOf(StartsWith("[nil"), HasSubstr("\"1\"")));
}

TEST_F(PartitionScopeTest, APipelineAcrossPartitionsSharesLogEntries) {
  const auto before = group(leader(1), 1)->commit().value();
  std::vector<std::string> lines(400);
  std::ranges::generate(lines,
                        [i = 0]() mutable { return fmt::format("INCR {}", "abcd"[i++ % 4]); });
  const auto replies = plain(leader(1)).packet(lines);
  ASSERT_EQ(replies.size(), lines.size());
  for (std::size_t i = 0; i < replies.size(); ++i) {
    EXPECT_EQ(replies[i], std::to_string(i / 4 + 1));
  }
  EXPECT_LT(group(leader(1), 1)->commit().value() - before, 5U);
}

// Every node has every partition.
class UnplacedScopeTest : public PlacementFixture {
 protected:
  void SetUp() override {
    start(3);
    ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE ALTER main scope=partition"), "OK");
  }
  void set_delays(Duration delay) {
    for (const auto from : nodes) {
      for (const auto to : nodes) {
        cluster->delays[{NodeId(from), NodeId(to)}] = delay;
      }
    }
    cluster->run_for(3s);
  }
};

TEST_F(UnplacedScopeTest, LocalAndRemoteLanesKeepTheOrderOfEachKey) {
  for (const auto at : nodes) {
    EXPECT_THAT(
        TestClient(*cluster, at, "main")
            .packet({"SET a 1", "SET b 1", "INCR a", "GET b", "INCR b", "MGET a b", "PING",
                     "INCR a", "MSET a 7 b 8", "CLIENT GETNAME", "INCR b", "INCR a",
                     "KV.AT sequential GET a", "INCR a", "EVAL return(redis.call('get','a')) 1 a"}),
        ElementsAre("OK", "OK", "2", R"("1")", "2", R"(["2" "2"])", "PONG", "3", "OK", "nil", "9",
                    "8", R"("8")", "9", R"("9")"));
  }
}

TEST_F(UnplacedScopeTest, APipelineUsesTheReplicasOfItsOwnNode) {
  for (const auto at : nodes) {
    EXPECT_THAT(
        TestClient(*cluster, at, "main").packet({"SET a 1", "SET b 1", "KV.RECEIPT"}).back(),
        testing::AllOf(HasSubstr(R"("partition" 1 )"), testing::Not(HasSubstr("forwarded-to"))));
  }
}

TEST_F(UnplacedScopeTest, ThePartitionsOfAPipelineOverlap) {
  constexpr Duration kRoundTrip = 100ms;
  set_delays(kRoundTrip / 2);
  std::vector<std::string> lines(40);
  std::ranges::generate(lines,
                        [i = 0]() mutable { return fmt::format("INCR {}", "abcd"[i++ % 4]); });
  TestClient client(*cluster, 1, "main");
  const auto began = cluster->now().mono;
  EXPECT_EQ(client.packet(lines).back(), "10");
  // Two for the first command, and two for all others.
  EXPECT_LE((cluster->now().mono - began) / kRoundTrip, 4);
}

// The parameter says whether the keyspace is placed. Node 1 leads its partitions.
class PipelineStartTest : public UnplacedScopeTest, public testing::WithParamInterface<bool> {
 protected:
  void SetUp() override {
    UnplacedScopeTest::SetUp();
    if (GetParam()) {
      place();
    }
    ASSERT_EQ(cluster->ask(1, "KV.LEAD"), "OK");
    cluster->run_for(1s);
  }
  // The entries that each partition has for these commands, while nothing can be committed.
  std::vector<std::uint64_t> proposed_entries(const std::vector<std::string>& lines) {
    TestClient client(*cluster, 1, "main");
    const auto expected = client.count() + lines.size();
    for (const auto id : nodes) {
      cluster->node(id).disk_held = true;
    }
    auto& pipelining = cluster->node(1).connections->pipelining;
    pipelining.insert(client.conn());
    std::ranges::for_each(lines, [&client](const std::string& line) { client.send(line); });
    pipelining.clear();
    cluster->run_for(20ms);
    std::vector<std::uint64_t> entries;
    for (std::uint32_t id = 1; id <= kPartitions; ++id) {
      entries.push_back(group(1, id)->last_index() - group(1, id)->commit());
    }
    for (const auto id : nodes) {
      cluster->node(id).disk_held = false;
    }
    EXPECT_TRUE(cluster->run_until([&] { return client.count() == expected; }));
    EXPECT_EQ(client.last(), "2");
    return entries;
  }

  const std::vector<std::string> lines_ = {"INCR b", "INCR c", "INCR d", "INCR a", "INCR b"};
};
INSTANTIATE_TEST_SUITE_P(Placed, PipelineStartTest, testing::Bool());

TEST_P(PipelineStartTest, NoWriteWaitsForTheCommitOfTheFirst) {
  EXPECT_THAT(proposed_entries(lines_), ElementsAre(1U, 1U, 1U, 1U));
}

TEST_P(PipelineStartTest, TheDefaultScopeKeepsTheOrderAcrossPartitions) {
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE ALTER main scope=keyspace"), "OK");
  cluster->run_for(1s);
  EXPECT_THAT(proposed_entries(lines_), ElementsAre(1U, 0U, 0U, 0U));
}

}  // namespace

}  // namespace kvorum::node::partition_scope_test
