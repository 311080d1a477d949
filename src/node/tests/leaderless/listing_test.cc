// KV.LISTING in a leaderless keyspace, while replicas fail.
#include <gmock/gmock.h>

#include "base/codec.h"
#include "model/command.h"
#include "node/tests/test_client.h"

namespace kvorum::node {
namespace {

TEST(ListingTest, AReplicaThatFreezesBeforeTheScanIsReplaced) {
  TestCluster cluster(3);
  cluster.wait_leader();
  cluster.run_for(3s);
  TestClient client(cluster, 1);
  ASSERT_EQ(client.ask("KV.AT quorum SET only v"), "OK");
  NodeId frozen;
  cluster.intercept = [&](const Query& query) {
    if (!frozen && Reader(query.command).fixed<Op>() == Op::kScan) {
      frozen = query.to;
      cluster.node(frozen.value()).stalled = true;
    }
    return false;
  };
  std::string pages;
  std::string cursor = "0";
  do {
    const auto page = client.ask("KV.AT quorum KV.LISTING SCAN " + cursor + " COUNT 100");
    ASSERT_THAT(page, testing::StartsWith("[\""));
    cursor = page.substr(2, page.find('"', 2) - 2);
    pages += page;
  } while (cursor != "0");
  EXPECT_TRUE(frozen);
  EXPECT_THAT(pages, testing::HasSubstr("\"only\""));
}

}  // namespace
}  // namespace kvorum::node
