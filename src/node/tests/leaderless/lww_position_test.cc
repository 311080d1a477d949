// The positions that KV.AUDIT records in keyspaces with conflict=lww.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/audit_record.h"
#include "node/tests/test_client.h"

namespace kvorum::node::lww_position_test {
namespace {

struct LwwPositionTest : testing::Test {
  void SetUp() override {
    cluster.wait_leader();
    cluster.run_for(25s);
  }

  static std::vector<AuditRequest> records(TestClient& auditor) {
    const auto quoted = auditor.ask("KV.AUDIT READ");
    const auto batch = decode_audit_batch(ByteView(quoted).substr(1, quoted.size() - 2));
    EXPECT_TRUE(batch) << quoted;
    return batch.value_or(AuditBatch()).requests;
  }

  // Its position is 0 if the request is unchecked.
  AuditRequest audit(std::uint32_t node, const std::string& line) {
    TestClient client(cluster, node);
    EXPECT_EQ(client.ask("KV.AUDIT START 1 1"), "OK");
    EXPECT_THAT(client.ask(line), testing::Not(testing::StartsWith("-")));
    const auto found = records(client);
    return found.empty() ? AuditRequest() : found.front();
  }

  TestCluster cluster{4};  // one node has no replica of the key
};

TEST_F(LwwPositionTest, EveryNodeReadsThePositionOfTheWrite) {
  std::uint64_t previous = 0;
  for (std::uint32_t writer = 1; writer <= 4; ++writer) {
    const auto write = audit(writer, writer % 2 == 0 ? "KV.AT all DEL k" : "KV.AT all SET k v");
    EXPECT_GT(write.position, std::exchange(previous, write.position));
    for (std::uint32_t reader = 1; reader <= 4; ++reader) {
      for (const auto* line : {"GET k", "KV.AT quorum GET k", "KV.AT session EXISTS k"}) {
        const auto read = audit(reader, line);
        EXPECT_EQ(read.position, write.position) << line;
        EXPECT_EQ(read.epoch, write.epoch) << line;
      }
    }
  }
}

TEST_F(LwwPositionTest, TheQuorumIsWhatTheLevelPromises) {
  EXPECT_EQ(audit(1, "SET k v").quorum, 1);
  EXPECT_EQ(audit(1, "KV.AT quorum SET k v").quorum, 2);
  EXPECT_EQ(audit(1, "KV.AT w=3,r=1 SET k v").quorum, 3);
  EXPECT_EQ(audit(1, "KV.AT w=3,r=1 GET k").quorum, 1);
  const auto sloppy = audit(1, "KV.AT w=2,sloppy SET k v");
  EXPECT_EQ(sloppy.quorum, 0);
  EXPECT_EQ(sloppy.replicas, 3);
}

TEST_F(LwwPositionTest, AnExpiredKeyHasAPositionAndAMissingOneHasNone) {
  EXPECT_EQ(audit(1, "KV.AT quorum GET k").position, 0U);
  const auto write = audit(1, "KV.AT all SET k v PX 10");
  cluster.run_for(50ms);
  ASSERT_NE(write.position, 0U);
  EXPECT_EQ(audit(1, "KV.AT quorum GET k").position, write.position);
}

TEST_F(LwwPositionTest, AFlushOrTheCrashOfAReplicaBeginsAnEpoch) {
  std::set<std::uint64_t> epochs{audit(1, "SET k v").epoch};
  ASSERT_EQ(TestClient(cluster, 1).ask("FLUSHDB"), "OK");
  EXPECT_TRUE(epochs.insert(audit(1, "SET k v").epoch).second);
  for (std::uint32_t node = 1; node <= 4; ++node) {
    cluster.crash(node);
    cluster.start(node);
    cluster.run_for(5s);
    epochs.insert(audit(1, "SET k v").epoch);
  }
  EXPECT_EQ(epochs.size(), 2U + 3U);
}

TEST_F(LwwPositionTest, AWriteDuringARestartIsUnchecked) {
  TestClient client(cluster, 1);
  ASSERT_EQ(client.ask("KV.KEYSPACE CREATE safe leaderless n=4 durability=fsync"), "OK");
  ASSERT_EQ(client.ask("SELECT safe"), "OK");
  ASSERT_EQ(client.ask("KV.AUDIT START 1 1"), "OK");
  ASSERT_EQ(client.ask("KV.AT all SET k 1"), "OK");
  ASSERT_EQ(records(client).size(), 1U);
  cluster.node(2).disk_held = true;
  const auto replies = client.count();
  client.send("KV.AT all SET k 2");
  cluster.run_for(20ms);
  cluster.crash(3);
  cluster.start(3);
  cluster.run_for(20ms);
  cluster.node(2).disk_held = false;
  ASSERT_TRUE(cluster.run_until([&] { return client.count() > replies; }));
  ASSERT_EQ(client.last(), "OK");
  EXPECT_THAT(records(client), testing::IsEmpty());
}

}  // namespace
}  // namespace kvorum::node::lww_position_test
