// The cluster's version: raised when all nodes can read a newer one, and never lowered.
#include "node/base/version.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kv/machine/test_log.h"
#include "model/cluster/meta.h"
#include "node/tests/test_client.h"

namespace kvorum::node {
namespace {

using ::testing::HasSubstr;

const std::string kOldest = std::to_string(kOldestVersion);
const std::string kPreview = std::to_string(kPreviewVersion);
const std::string kNewest = std::to_string(kNewestVersion);

std::string version_of(TestCluster& cluster, std::uint32_t at) {
  return status_word(cluster.ask(at, "KV.STATUS"), "cluster-version");
}

// The version can then rise, even if this program has no stable one above the last release's.
void offer_preview(Options& options) { options.preview = true; }

TEST(Version, IsTheOldestNodes) {
  TestCluster cluster(3, 1, offer_preview);
  cluster.old_programs = {3};
  for (const std::uint32_t id : {1u, 2u, 3u}) {
    cluster.crash(id);
    cluster.start(id);
  }
  cluster.wait_leader();
  cluster.run_for(2s);
  EXPECT_EQ(version_of(cluster, 1), kOldest);
  cluster.crash(3);
  cluster.run_for(2s);
  EXPECT_EQ(version_of(cluster, 1), kOldest) << "a node that is down may come back as it was";
  cluster.old_programs.clear();
  cluster.start(3);
  EXPECT_TRUE(cluster.run_until([&] { return version_of(cluster, 3) == kPreview; }));
}

void restart_first_two(TestCluster& cluster) {
  for (const std::uint32_t id : {1u, 2u}) {
    cluster.crash(id);
    cluster.start(id);
  }
}

TEST(Version, AHeldCommandCountsOnceInMonitorAndInAQuota) {
  TestCluster cluster(3, 1, offer_preview);
  cluster.old_programs = {1, 2};
  restart_first_two(cluster);
  cluster.wait_leader();
  cluster.run_for(2s);
  ASSERT_EQ(cluster.ask(3, "ACL SETUSER bob on >pw ~* +@all max-commands=1"), "OK");
  TestClient bob(cluster, 3, "0");
  TestClient monitor(cluster, 3, "0");
  ASSERT_EQ(bob.ask("AUTH bob pw"), "OK");

  cluster.deaf = {{NodeId(3), kMetaPartition}, {NodeId(3), PartitionId(1)}};
  cluster.old_programs.clear();
  restart_first_two(cluster);
  ASSERT_TRUE(cluster.run_until([&] { return version_of(cluster, 1) == kPreview; }));
  ASSERT_EQ(monitor.ask("MONITOR"), "OK");
  const auto replies = bob.count();
  const auto lines = monitor.count();
  bob.send("KV.AT all GET k");  // a newer version might allow that level
  cluster.run_for(20ms);
  ASSERT_EQ(bob.count(), replies);
  cluster.deaf.clear();
  ASSERT_TRUE(cluster.run_until([&] { return bob.count() > replies; }));
  EXPECT_THAT(bob.last(), HasSubstr("-LEVEL"));
  EXPECT_EQ(monitor.count(), lines + 1);
}

TEST(Version, OnceRaisedOlderProgramsAreRefused) {
  TestCluster cluster(3);
  EXPECT_TRUE(cluster.run_until([&] { return version_of(cluster, 1) == kNewest; }));
  auto old = cluster.hello(NodeId(3));
  EXPECT_EQ(cluster.node(1).node->objection(old), "");
  old.program = 1;
  EXPECT_THAT(cluster.node(1).node->objection(old),
              HasSubstr("the peer supports cluster versions up to 1, but the cluster version is " +
                        kNewest));
  old.program = old.version = kNewestVersion + 1;
  EXPECT_THAT(cluster.node(1).node->objection(old),
              HasSubstr("but this program supports versions up to " + kNewest));
}

TEST(Version, ADiskOfALaterOneIsRefused) {
  const auto store = store::open_mem();
  store::Batch batch;
  batch.operations.push_back(put_version(kNewestVersion));
  ASSERT_TRUE(store->write({&batch}));
  EXPECT_EQ(read_version(*store), kNewestVersion);
  batch.operations = {put_version(kNewestVersion + 1)};
  ASSERT_TRUE(store->write({&batch}));
  const auto read = read_version(*store);
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().code, ErrorCode::kFormat);
}

// Group 0 may lag behind the partition that receives the first entry of a new version.
TEST(Version, IsStoredWithTheFirstEntryThatNeedsIt) {
  TestCluster cluster(3, 1, offer_preview);
  cluster.old_programs = {1, 2, 3};
  for (const std::uint32_t id : {1u, 2u, 3u}) {
    cluster.crash(id);
    cluster.start(id);
  }
  auto& leader = cluster.node(cluster.wait_leader());
  ASSERT_EQ(cluster.ask(1, "SET k 1"), "OK");
  ASSERT_EQ(read_version(*leader.store), kOldestVersion);
  const auto last = leader.store->log(PartitionId(1))->last;
  Bytes run;
  encode(RunHead{ClientId(9), 1, 0, 0, kPreviewVersion}, run);
  leader.node->step(Forward{PartitionId(1), NodeId(), leader.id, share(run)}, cluster.now());
  ASSERT_TRUE(cluster.run_until([&] { return leader.store->log(PartitionId(1))->last > last; }));
  EXPECT_EQ(read_version(*leader.store), kPreviewVersion);
}

TEST(Version, IsNamedByTheEntriesOfOrdinaryWrites) {
  TestCluster cluster(1);
  cluster.wait_leader();
  ASSERT_TRUE(cluster.run_until([&] { return version_of(cluster, 1) == kNewest; }));
  const auto receipt = cluster.ask(1, "KV.RECEIPT SET k 1");
  const Index index(std::stoull(words(receipt.substr(receipt.find("\"index\""))).at(1)));
  const auto entries = cluster.node(1).store->read_log(PartitionId(1), index, index, 0).value();
  Reader reader(*entries.at(0).payload);
  EXPECT_EQ(decode_run_head(reader).value().version, kNewestVersion);
}

TEST(Version, AForwardedUnknownOpcodeStopsNoNode) {
  TestCluster cluster(3);
  auto& leader = cluster.node(cluster.wait_leader());
  const auto run = share(kv::run_of(ClientId(9), 1, {{static_cast<Op>(63)}}));
  leader.node->step(Forward{PartitionId(1), NodeId(), leader.id, run}, cluster.now());
  EXPECT_TRUE(cluster.run_until(
      [&] { return leader.node->machine(PartitionId(1))->next_of(ClientId(9)) == 2; }));
}

}  // namespace
}  // namespace kvorum::node
