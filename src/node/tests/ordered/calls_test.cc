// Commands on collections, from a client at any node.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/tests/test_client.h"

namespace kvorum::node {
namespace {

using ::testing::ElementsAre;
using ::testing::StartsWith;

TEST(Calls, AreDoneOnceAndAlikeOnAllNodes) {
  TestCluster cluster(3);
  cluster.wait_leader();
  TestClient client(cluster, 2, "main");
  const auto id = client.ask("KV.ONCE OPEN");
  const auto once = "KV.ONCE " + id + " 1 HINCRBY h n 5";
  EXPECT_THAT(client.packet({once, once, "HGET h n", "SADD s a b c d e f", "SPOP s 3", "SCARD s"}),
              ElementsAre("5", "5", "\"5\"", "6", StartsWith("[\""), "3"));
  EXPECT_THAT(client.packet({"MULTI", "RPUSH l 1 2 3", "LPOP l", "LRANGE l 0 -1", "EXEC"}),
              ElementsAre("OK", "QUEUED", "QUEUED", "QUEUED", "[3 \"1\" [\"2\" \"3\"]]"));
  EXPECT_THAT(client.packet({"TYPE h", "SCAN 0 TYPE hash", "SCAN 0 TYPE stream"}),
              ElementsAre("hash", "[\"0\" [\"h\"]]", "[\"0\" []]"));
  EXPECT_TRUE(same_digests(cluster, 3, "main"));
}

TEST(Calls, HaveKeysOfOnePartition) {
  TestCluster cluster(3);
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE wide ordered partitions=8"), "OK");
  TestClient client(cluster, 2, "wide");
  const auto crossed = StartsWith("-CROSSSLOT");
  EXPECT_THAT(client.packet({"RENAME a b", "SUNIONSTORE a b", "ZUNIONSTORE a 1 b", "ZUNION 2 a b",
                             "LMPOP 2 a b LEFT", "RPUSH {t}a 1", "LMPOP 2 {t}a {t}b LEFT"}),
              ElementsAre(crossed, crossed, crossed, crossed, crossed, "1", "[\"{t}a\" [\"1\"]]"));
}

TEST(Calls, NeedAnOrderedKeyspace) {
  TestCluster cluster(3);
  EXPECT_THAT(TestClient(cluster, 1, "fast").packet({"HSET h a 1", "HGET h a"}),
              ElementsAre(StartsWith("-REFUSED"), StartsWith("-REFUSED")));
}

TEST(Calls, ReplicasStoreTheResultOfAFloatIncrex) {
  TestCluster cluster(3);
  const auto follower = cluster.wait_leader() % 3 + 1;
  cluster.run_for(2s);
  TestClient client(cluster, follower, "main");
  client.ask("INCREX n BYFLOAT 2.5 EX 100");
  client.ask("INCREX n BYFLOAT 9 UBOUND 4 PERSIST");
  EXPECT_EQ(client.ask("GET n"), R"("2.5")");
  client.ask("INCREX n BYFLOAT 9 UBOUND 4 SATURATE");
  EXPECT_EQ(client.ask("GET n"), R"("4")");
  EXPECT_EQ(client.ask("PERSIST n"), "1");
}

TEST(Calls, ScriptShowReturnsALoadedScript) {
  TestCluster cluster(3);
  cluster.wait_leader();
  cluster.run_for(2s);
  TestClient client(cluster, 1, "main");
  const auto quoted_id = client.ask("SCRIPT LOAD return(1)");
  EXPECT_EQ(client.ask("SCRIPT SHOW " + quoted_id.substr(1, 40)), "\"return(1)\"");
  EXPECT_THAT(client.ask("SCRIPT SHOW x"), StartsWith("-NOSCRIPT"));
}

}  // namespace
}  // namespace kvorum::node
