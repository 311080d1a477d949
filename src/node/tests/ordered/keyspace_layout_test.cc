// What depends on the partitions of a keyspace, also after they have been replaced.
#include "node/tests/placement_fixture.h"

namespace kvorum::node::keyspace_layout_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

struct KeyspaceLayout : PlacementFixture {
  void SetUp() override { start(3); }
  TestClient in(const std::string& keyspace, std::uint32_t at = 1) {
    return {*cluster, at, keyspace};
  }
  void recreate_db1() {
    ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE DROP db1"), "OK");
    ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE db1 partitions=4"), "OK");
    cluster->run_for(2s);
  }
  static std::string token_after_write(TestClient writer) {
    EXPECT_EQ(writer.ask("SET a 1"), "OK");
    const auto quoted = writer.ask("KV.SESSION");
    return quoted.substr(1, quoted.size() - 2);
  }
};

TEST_F(KeyspaceLayout, OnlyMainGetsTheConfiguredPartitions) {
  EXPECT_EQ(table().find(ByteView("main"))->partitions, kPartitions);
  EXPECT_EQ(table().find(ByteView("db1"))->partitions, 1U);
}

TEST_F(KeyspaceLayout, TheTransactionScopeDividesCommandsButNotTransactions) {
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE ALTER main scope=transaction"), "OK");
  restart_all();
  auto one = in("main");
  EXPECT_THAT(one.ask("KV.KEYSPACE DESCRIBE main"), HasSubstr(R"("scope" "transaction")"));
  EXPECT_EQ(one.ask("MSET a 100 b 0"), "OK");
  EXPECT_THAT(one.packet({"MULTI", "DECR a", "INCR b", "EXEC"}).back(), StartsWith("-CROSSSLOT"));
  EXPECT_EQ(one.ask("MGET a b"), R"(["100" "0"])");
  EXPECT_EQ(one.packet({"MULTI", "DECR a", "INCR {a}b", "EXEC"}).back(), "[99 1]");
  ASSERT_EQ(one.ask("KV.KEYSPACE ALTER main scope=partition"), "OK");
  EXPECT_EQ(one.packet({"MULTI", "DECR a", "INCR b", "EXEC"}).back(), "[98 1]");
}

TEST_F(KeyspaceLayout, QueuedScriptsAndSortsDoNotOutliveTheirKeyspace) {
  auto script = in("db1");
  auto sort = in("db1");
  auto set = in("db1");
  ASSERT_THAT(script.packet({"MULTI", "EVAL return(redis.call('SET','b','v')) 1 a"}),
              ElementsAre("OK", "QUEUED"));
  ASSERT_THAT(sort.packet({"MULTI", "SORT a BY w* STORE {a}sorted"}), ElementsAre("OK", "QUEUED"));
  ASSERT_THAT(set.packet({"MULTI", "SET c 1"}), ElementsAre("OK", "QUEUED"));
  recreate_db1();
  EXPECT_THAT(script.ask("EXEC"), StartsWith("-EXECABORT"));
  EXPECT_THAT(sort.ask("EXEC"), StartsWith("-EXECABORT"));
  EXPECT_EQ(set.ask("EXEC"), "[OK]");
  EXPECT_EQ(set.ask("DBSIZE"), "1");
}

TEST_F(KeyspaceLayout, ExecReturnsNilIfAWatchedPartitionWasDropped) {
  auto one = in("db1");
  ASSERT_EQ(one.ask("WATCH a b"), "OK");
  recreate_db1();
  EXPECT_THAT(one.packet({"MULTI", "SET c 1", "EXEC"}).back(), HasSubstr("nil"));
  EXPECT_EQ(one.ask("DBSIZE"), "0");
}

TEST_F(KeyspaceLayout, ExecAfterWatchSaysThatItsKeyspaceWasDropped) {
  auto one = in("db1");
  ASSERT_EQ(one.ask("WATCH a"), "OK");
  ASSERT_THAT(one.packet({"MULTI", "SET a 1"}), ElementsAre("OK", "QUEUED"));
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE DROP db1"), "OK");
  EXPECT_THAT(one.ask("EXEC"), HasSubstr("NOKEYSPACE"));
}

TEST_F(KeyspaceLayout, ARetryWithKeysInSeveralPartitionsFindsItsStoredReply) {
  auto one = in("main");
  ASSERT_EQ(one.ask("KV.ONCE OPEN 7"), "7");
  ASSERT_EQ(one.ask("KV.ONCE 7 1 MSET a 1"), "OK");
  EXPECT_EQ(one.ask("KV.ONCE 7 1 MSET a 2 b 2 a 3"), "OK");
  EXPECT_THAT(one.ask("KV.ONCE 7 2 MSET a 2 b 2 a 3"), StartsWith("-CROSSSLOT"));
  EXPECT_EQ(one.ask("GET a"), "\"1\"");
}

TEST_F(KeyspaceLayout, ATokenOfADroppedPartitionIsAccepted) {
  const auto token = token_after_write(in("db1"));
  recreate_db1();
  EXPECT_THAT(in("db1").packet({"KV.SESSION " + token, "KV.AT sequential GET a"}),
              ElementsAre("OK", "nil"));
}

TEST_F(KeyspaceLayout, ATokenOfANewPartitionWaitsForTheKeyspaceTable) {
  const auto first = cluster->leader();
  const auto behind = first % 3 + 1;
  auto late = in("main", behind);
  cluster->isolate(behind);
  cluster->ask(first, "KV.KEYSPACE CREATE later");
  cluster->run_for(3s);
  const auto token = token_after_write(in("later", first));
  const auto before = late.count();
  late.send("KV.SESSION " + token);
  cluster->run_for(10ms);
  cluster->heal();
  ASSERT_TRUE(cluster->run_until([&] { return late.count() > before; }));
  EXPECT_EQ(late.last(), "OK");
}

}  // namespace kvorum::node::keyspace_layout_test
