#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/tests/test_client.h"

namespace kvorum::node::import_mark_test {
namespace {

using testing::ElementsAre;
using testing::StartsWith;

struct ImportMarkTest : testing::Test {
  void SetUp() override {
    cluster.wait_leader();
    cluster.run_for(2s);  // the cluster version rises
  }
  TestCluster cluster{3};
};

TEST_F(ImportMarkTest, ClosesBothTypesOfKeyspaceOnEveryNode) {
  for (const std::string name : {"main", "fast"}) {
    TestClient client(cluster, 2, name);
    ASSERT_EQ(client.ask("SET k v"), "OK");
    ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE IMPORT " + name + " BEGIN"), "OK");
    for (const auto* line : {"GET k", "SET k w", "MGET k", "SCAN 0", "KEYS *", "FLUSHDB"}) {
      EXPECT_THAT(client.ask(line), StartsWith("-LOADING")) << name << ": " << line;
    }
    EXPECT_THAT(client.ask("DBSIZE"), testing::Not(StartsWith("-")));
    ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE IMPORT " + name + " END"), "OK");
    EXPECT_EQ(client.ask("SET k w"), "OK");
  }
}

TEST_F(ImportMarkTest, ExemptionAppliesToTheRestOfItsPipeline) {
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE IMPORT main BEGIN"), "OK");
  TestClient client(cluster, 1, "main");
  EXPECT_THAT(
      client.packet({"CLIENT IMPORT-SOURCE ON", "SET k v", "CLIENT IMPORT-SOURCE OFF", "GET k"}),
      ElementsAre("OK", "OK", "OK", StartsWith("-LOADING")));
}

TEST_F(ImportMarkTest, EndsTheWaitOfBlockedClientsUnlessTheyAreExempt) {
  TestClient worker(cluster, 2, "main");
  TestClient exempt(cluster, 3, "main");
  ASSERT_EQ(exempt.ask("CLIENT IMPORT-SOURCE ON"), "OK");
  worker.send("BLPOP jobs 0");
  cluster.run_for(500ms);
  exempt.send("BLPOP jobs 0");
  cluster.run_for(500ms);
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE IMPORT main BEGIN"), "OK");
  TestClient importer(cluster, 1, "main");
  EXPECT_THAT(importer.packet({"CLIENT IMPORT-SOURCE ON", "RPUSH jobs a b"}),
              ElementsAre("OK", "2"));
  cluster.run_for(500ms);
  EXPECT_THAT(worker.last(), StartsWith("-LOADING"));
  EXPECT_EQ(exempt.last(), R"(["jobs" "a"])");
  EXPECT_EQ(importer.ask("LLEN jobs"), "1");
}

TEST_F(ImportMarkTest, FlushAllFromAnotherDatabaseIsRefused) {
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE db9 ordered"), "OK");
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE IMPORT db9 BEGIN"), "OK");
  EXPECT_THAT(cluster.ask(1, "FLUSHALL"), StartsWith("-LOADING"));
  EXPECT_EQ(cluster.ask(1, "FLUSHDB"), "OK");
}

}  // namespace
}  // namespace kvorum::node::import_mark_test
