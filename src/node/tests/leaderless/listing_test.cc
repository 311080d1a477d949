// KEYS, SCAN and DBSIZE in a leaderless keyspace, while replicas fail.
#include "node/replication/query/listing.h"

#include <gmock/gmock.h>

#include "base/checksum.h"
#include "base/codec.h"
#include "kv/commands/row_read.h"
#include "model/command.h"
#include "node/replication/leaderless/leaderless_reply.h"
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
    const auto page = client.ask("KV.AT quorum SCAN " + cursor + " COUNT 100");
    ASSERT_THAT(page, testing::StartsWith("[\""));
    cursor = page.substr(2, page.find('"', 2) - 2);
    pages += page;
  } while (cursor != "0");
  EXPECT_TRUE(frozen);
  EXPECT_THAT(pages, testing::HasSubstr("\"only\""));
}

TEST(ListingTest, WithoutAQuorumItFailsAsAReadOfOneKeyDoes) {
  TestCluster cluster(3);
  cluster.wait_leader();
  cluster.run_for(3s);
  TestClient writer(cluster, 1);
  TestClient isolated(cluster, 3);
  cluster.isolate(3);
  ASSERT_EQ(writer.ask("KV.AT quorum SET cart milk"), "OK");
  const auto failure = isolated.ask("KV.AT quorum GET cart");
  ASSERT_THAT(failure, testing::StartsWith("-"));
  for (const std::string command : {"KEYS *", "KEYS {a}*", "SCAN 0", "DBSIZE"}) {
    EXPECT_EQ(isolated.ask("KV.AT quorum " + command), failure) << command;
  }
  EXPECT_EQ(writer.ask("KV.AT all DBSIZE"), "-TIMEOUT 2 of 3 answers");
  EXPECT_EQ(isolated.ask("KV.AT one DBSIZE"), "0");
  EXPECT_EQ(writer.ask("KV.AT quorum DBSIZE"), "1");
}

TEST(ListingTest, AStaleReplicaListsWhatItHasMissed) {
  for (const std::string command : {"KEYS *", "KEYS {new}*", "SCAN 0 COUNT 100", "DBSIZE"}) {
    TestCluster cluster(3);
    cluster.wait_leader();
    cluster.run_for(3s);
    TestClient writer(cluster, 1);
    TestClient stale(cluster, 3);
    ASSERT_EQ(writer.ask("KV.AT all MSET old 1 older 1"), "OK");
    cluster.isolate(3);
    ASSERT_EQ(writer.ask("KV.AT quorum SET {new} 1"), "OK");
    ASSERT_EQ(writer.ask("KV.AT quorum DEL old older"), "2");
    cluster.heal();
    EXPECT_EQ(stale.ask("KV.AT quorum " + command), command == "DBSIZE" ? "1"
                                                    : command.starts_with("KEYS")
                                                        ? "[\"{new}\"]"
                                                        : "[\"0\" [\"{new}\"]]");
  }
}

TEST(ListingTest, AKeyIsNotListedUnderTheTypeThatAStaleReplicaHas) {
  for (const std::string type : {"set", "string"}) {
    TestCluster cluster(3);
    cluster.wait_leader();
    cluster.run_for(3s);
    ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE m leaderless conflict=merge partitions=1"), "OK");
    TestClient writer(cluster, 1, "m");
    TestClient stale(cluster, 3, "m");
    ASSERT_EQ(writer.ask("KV.AT all SADD replaced a"), "1");
    cluster.isolate(3);
    ASSERT_EQ(writer.ask("KV.AT quorum SET replaced text"), "OK");
    ASSERT_EQ(writer.ask("KV.AT quorum SADD new a"), "1");
    cluster.heal();
    EXPECT_EQ(stale.ask("KV.AT quorum SCAN 0 COUNT 100 TYPE " + type),
              fmt::format("[\"0\" [\"{}\"]]", type == "set" ? "new" : "replaced"));
  }
}

TEST(ListingTest, ACollectionThatConcurrentRemovalsHaveEmptiedIsNotListed) {
  for (const auto& [command, listed] :
       {std::pair("DBSIZE", "1"), std::pair("KEYS *", R"(["kept"])"),
        std::pair("SCAN 0 COUNT 100", R"(["0" ["kept"]])"),
        std::pair("KV.RANGE", R"([nil ["kept"]])")}) {
    TestCluster cluster(3);
    cluster.wait_leader();
    cluster.run_for(3s);
    ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE m leaderless conflict=merge partitions=1"), "OK");
    TestClient one(cluster, 1, "m");
    TestClient three(cluster, 3, "m");
    ASSERT_EQ(one.ask("KV.AT all SADD emptied a b"), "2");
    ASSERT_EQ(one.ask("KV.AT all SADD kept a b c"), "3");
    cluster.drop_chance(100);  // no link breaks, so no hint repairs the keys
    for (const std::string key : {"emptied", "kept"}) {
      ASSERT_EQ(one.ask("KV.AT one SREM " + key + " a"), "1");
      ASSERT_EQ(three.ask("KV.AT one SREM " + key + " b"), "1");
    }
    cluster.run_for(20ms);
    cluster.drop_chance(0);
    EXPECT_EQ(one.ask(std::string("KV.AT all ") + command), listed) << command;
  }
}

TEST(ListingTest, ReplicasThatAgreeOnTheirCollectionsNeedNoFurtherSteps) {
  TestCluster cluster(4);
  cluster.wait_leader();
  cluster.run_for(3s);
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE m leaderless conflict=merge partitions=1"), "OK");
  TestClient writer(cluster, 1, "m");
  for (int i = 0; i < 300; ++i) {
    ASSERT_EQ(writer.ask(fmt::format("KV.AT all SADD k{} a", i)), "1");
  }
  for (std::uint32_t node = 1; node <= 4; ++node) {
    TestClient client(cluster, node, "m");
    EXPECT_THAT(client.ask("KV.AT quorum SCAN 0 COUNT 1000"), testing::StartsWith(R"(["0" ["k)"));
    EXPECT_THAT(client.ask("KV.AT eventual SCAN 0 COUNT 1000"), testing::StartsWith(R"(["0" ["k)"));
    EXPECT_THAT(client.ask("KV.AT quorum KV.RANGE COUNT 1000"), testing::StartsWith(R"([nil ["k)"));
  }
}

TEST(ListingTest, ThePolicyOfAPrefixAppliesToThePatternsThatMayMatchIt) {
  TestCluster cluster(3);
  cluster.wait_leader();
  cluster.run_for(3s);
  TestClient client(cluster, 3);
  ASSERT_EQ(client.ask("KV.POLICY SET fast cart: quorum"), "OK");
  cluster.isolate(3);
  EXPECT_EQ(client.ask("KEYS c*"), "-TIMEOUT 1 of 2 answers");
  EXPECT_EQ(client.ask("DBSIZE"), "-TIMEOUT 1 of 2 answers");
  EXPECT_EQ(client.ask("KEYS page:*"), "[]");
}

TEST(ListingTest, EverySlotHasAProbeKey) {
  for (std::uint16_t slot = 0; slot < kSlotCount; ++slot) {
    ASSERT_EQ(slot_of(probe_key(Slot(slot))), Slot(slot));
  }
}

TEST(ListingTest, AScanReadsALimitedNumberOfPartitions) {
  TestCluster cluster(3);
  cluster.wait_leader();
  cluster.run_for(3s);
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE wide leaderless partitions=20"), "OK");
  TestClient client(cluster, 1, "wide");
  const auto cursor = scan_cursor(kScannedPartitions);
  EXPECT_EQ(client.ask("SCAN 0"), fmt::format("[\"{}\" []]", cursor));
  EXPECT_EQ(client.ask(fmt::format("SCAN {}", cursor)), "[\"0\" []]");
}

TEST(ListingTest, ManyStepsCoverAllPartitionsAtEveryNode) {
  constexpr int kKeys = kv::kScanRows + 500;
  TestCluster cluster(4);
  cluster.wait_leader();
  cluster.run_for(3s);
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE wide leaderless level=quorum partitions=20"), "OK");
  TestClient writer(cluster, 1, "wide");
  std::string pairs;
  for (int i = 1; i <= kKeys; ++i) {
    pairs += fmt::format(" {}{} v", i <= 200 ? "" : "{tag}", i);
    if (i % 200 == 0 || i == kKeys) {
      ASSERT_EQ(writer.ask("MSET" + std::exchange(pairs, {})), "OK");
    }
  }
  for (std::uint32_t node = 1; node <= 4; ++node) {
    TestClient client(cluster, node, "wide");
    EXPECT_EQ(client.ask("DBSIZE"), fmt::format("{}", kKeys));
    EXPECT_EQ(client.ask("KEYS {tag}4321"), "[\"{tag}4321\"]");
  }
}

}  // namespace
}  // namespace kvorum::node
