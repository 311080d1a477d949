// Records that vanish from the disk without an error, at each cluster version.
#include <gmock/gmock.h>

#include "node/tests/test_cluster.h"
#include "node/version.h"

namespace kvorum::node::stored_digests_test {
namespace {

using testing::HasSubstr;
using testing::Not;

constexpr PartitionId kData{1};

class StoredDigests : public testing::Test {
 protected:
  static void tune(Options& options) {
    options.checkpoint_interval = 200ms;
    options.log_keep_bytes = 1;
    options.faults = true;
  }

  void start(std::uint32_t version) {
    if (version != kNewestVersion) {
      cluster_.old_programs = {3};
      cluster_.old_version = version;
      for (const std::uint32_t id : {1U, 2U, 3U}) {
        cluster_.crash(id);
        cluster_.start(id);
      }
    }
    cluster_.wait_leader();
    cluster_.run_for(2s);
    ASSERT_EQ(status_word(cluster_.ask(1, "KV.STATUS"), "cluster-version"),
              std::to_string(version));
    ASSERT_EQ(cluster_.ask(1, "KV.LEAD"), "OK");
    ASSERT_EQ(cluster_.ask(1, "MSET a 1 b 2 c 3"), "OK");
    cluster_.run_for(5s);
  }

  store::Store& store() { return *cluster_.node(1).store; }
  kv::Machine::Record record() {
    return kv::Machine::decode(store().partition_record(kData).value().value()).value();
  }

  void lose_last_record(PartitionId partition, Generation generation) {
    Bytes last;
    for (auto rows = store().rows(partition, generation); rows->valid(); rows->next()) {
      last = rows->key();
    }
    ASSERT_FALSE(last.empty());
    store::RowChanges changes;
    changes.erase(last);
    store::Batch batch;
    batch.operations.emplace_back(store::ChangeRows{partition, generation, std::move(changes)});
    ASSERT_TRUE(store().write({&batch}));
  }

  TestCluster cluster_{3, 1, tune};
};

TEST_F(StoredDigests, BeginWithTheClusterVersionEvenInAnIdlePartition) {
  start(kStoredDigestsSince - 1);
  EXPECT_FALSE(record().digest);
  cluster_.crash(3);
  cluster_.old_programs.clear();
  cluster_.start(3);
  EXPECT_TRUE(cluster_.run_until([&] { return record().digest.has_value(); }));
}

TEST_F(StoredDigests, ADamagedReplicaStoresNoneSoThatItCanRestart) {
  start(kNewestVersion);
  ASSERT_TRUE(record().digest);
  cluster_.crash(2);
  cluster_.crash(3);
  ASSERT_EQ(cluster_.ask(1, "KV.FAULT CORRUPT 1 a SILENT"), "OK");
  EXPECT_TRUE(cluster_.run_until([&] { return !record().digest; }, 60s));
}

struct AtEachVersion : StoredDigests, testing::WithParamInterface<std::uint32_t> {
  void SetUp() override { start(GetParam()); }
  void expect_stop() {
    EXPECT_TRUE(cluster_.run_until([&] { return cluster_.node(1).node == nullptr; }));
    EXPECT_THAT(cluster_.node(1).out.fatal, HasSubstr("do not match the digest of partition 1"));
  }
};
INSTANTIATE_TEST_SUITE_P(StoredDigests, AtEachVersion,
                         testing::Values(kStoredDigestsSince - 1, kNewestVersion));

TEST_P(AtEachVersion, ASenderWithAMissingRecordStopsBeforeItsSnapshotIsInstalled) {
  cluster_.isolate(2);
  for (int i = 0; i < 5; ++i) {
    ASSERT_EQ(cluster_.ask(1, "SET b later"), "OK");
    cluster_.run_for(1s);
  }
  cluster_.crash(3);
  lose_last_record(kData, record().generation);
  cluster_.node(1).may_stop = true;
  cluster_.heal();
  expect_stop();
  EXPECT_THAT(cluster_.node(2).notes, Not(HasSubstr("partition 1: installed a snapshot")));
}

TEST_P(AtEachVersion, ABackupWithAMissingRecordStopsTheNode) {
  lose_last_record(kData, record().generation);
  cluster_.node(1).may_stop = true;
  const auto conn = cluster_.connect(1);
  cluster_.send(1, conn, words("KV.BACKUP START"));
  for (int i = 0; i < 10; ++i) {
    cluster_.send(1, conn, words("KV.BACKUP NEXT"));
  }
  expect_stop();
}

}  // namespace
}  // namespace kvorum::node::stored_digests_test
