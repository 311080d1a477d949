// Leaderless writes wait while too many earlier ones are on their way to the disk.
#include <gtest/gtest.h>

#include "node/tests/test_client.h"

namespace kvorum::node::journal_limit_test {
namespace {

TEST(JournalLimit, HoldsOnlyWritesThatAddData) {
  TestCluster cluster(1, 1, [](Options& options) { options.memory_budget = 64 << 20; });
  cluster.wait_leader();
  TestClient writer(cluster, 1);
  TestClient other(cluster, 1);
  TestClient filler(cluster, 1);
  TestClient deleter(cluster, 1);
  ASSERT_EQ(other.ask("SET old v"), "OK");
  cluster.node(1).disk_held = true;
  filler.send("SET long " + std::string(5 << 20, 'v'));
  cluster.run_for(10ms);
  const auto answered = writer.count();
  writer.send("SET k v");
  cluster.run_for(100ms);
  EXPECT_EQ(writer.count(), answered);
  EXPECT_EQ(other.ask("GET k"), "nil");
  deleter.send("DEL old");
  cluster.run_for(10ms);
  EXPECT_EQ(other.ask("GET old"), "nil");
  cluster.node(1).disk_held = false;
  ASSERT_TRUE(cluster.run_until([&] { return writer.count() > answered; }));
  EXPECT_EQ(writer.last(), "OK");
  EXPECT_EQ(other.ask("GET k"), "\"v\"");
}

}  // namespace
}  // namespace kvorum::node::journal_limit_test
