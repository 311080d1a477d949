// The versions of ordered keys, as receipts report them.
#include <gmock/gmock.h>

#include <cstdint>
#include <cstdlib>
#include <string>

#include "node/tests/test_client.h"

namespace kvorum::node::key_versions_test {
namespace {

std::int64_t version_of(TestClient& client, const std::string& command) {
  const auto reply = client.ask("KV.RECEIPT " + command);
  const auto name = reply.find("version");
  EXPECT_NE(name, std::string::npos) << reply;
  return std::strtoll(reply.c_str() + reply.find_first_of("0123456789", name), nullptr, 10);
}

TEST(KeyVersions, AWriteThatChangesNothingReportsNone) {
  TestCluster cluster(3);
  TestClient client(cluster, cluster.wait_leader(), "main");
  const auto winner = version_of(client, "SET lock a NX");
  EXPECT_GT(winner, 0);
  for (const auto* const loser :
       {"SET lock b NX", "SETNX lock b", "SET absent b XX", "DEL absent", "PERSIST lock"}) {
    EXPECT_EQ(version_of(client, loser), 0) << loser;
  }
  EXPECT_EQ(version_of(client, "GET lock"), winner);
  EXPECT_GT(version_of(client, "SET lock a"), winner);
}

TEST(KeyVersions, RiseInAKeyspaceThatIsCreatedAgain) {
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  std::int64_t last = 0;
  for (int round = 0; round < 2; ++round) {
    ASSERT_EQ(cluster.ask(leader, "KV.KEYSPACE CREATE stock ordered"), "OK");
    TestClient client(cluster, leader, "stock");
    for (int i = 0; i < 10; ++i) {
      const auto version = version_of(client, "SET k v");
      EXPECT_GT(version, last);
      last = version;
    }
    ASSERT_EQ(cluster.ask(leader, "KV.KEYSPACE DROP stock"), "OK");
  }
}

}  // namespace
}  // namespace kvorum::node::key_versions_test
