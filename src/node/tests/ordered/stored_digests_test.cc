// Records that vanish from the disk without an error, at each cluster version.
#include <gmock/gmock.h>

#include "node/base/version.h"
#include "node/replication/ordered/applied_state.h"
#include "node/tests/test_cluster.h"

namespace kvorum::node::stored_digests_test {
namespace {

using testing::HasSubstr;
using testing::Not;

constexpr PartitionId kData{1};

// The scan of a start skips a record, and reports no error.
struct SkippingStore final : store::Store {
  explicit SkippingStore(Store& whole) : inner(whole) {}

  std::unique_ptr<store::RowCursor> all_rows(PartitionId id, Generation generation) const override {
    auto cursor = rows(id, generation);
    cursor->next();
    return cursor;
  }

  Result<void> write(const std::vector<const store::Batch*>& all) override {
    return inner.write(all);
  }
  Result<bool> ingest(const store::Checkpoint& one) override { return inner.ingest(one); }
  store::Space space() override { return inner.space(); }
  Result<std::optional<Bytes>> record(ByteView name) const override { return inner.record(name); }
  Result<std::vector<PartitionId>> partitions() const override { return inner.partitions(); }
  Result<HardState> hard_state(PartitionId id) const override { return inner.hard_state(id); }
  Result<store::LogExtent> log(PartitionId id) const override { return inner.log(id); }
  Result<std::vector<Entry>> read_log(PartitionId id, Index from, Index to,
                                      std::size_t bytes) const override {
    return inner.read_log(id, from, to, bytes);
  }
  std::uint64_t log_bytes(PartitionId id, Index from, Index to) const override {
    return inner.log_bytes(id, from, to);
  }
  Result<Term> term_at(PartitionId id, Index index) const override {
    return inner.term_at(id, index);
  }
  Result<std::optional<Bytes>> partition_record(PartitionId id) const override {
    return inner.partition_record(id);
  }
  std::unique_ptr<store::RowCursor> rows(PartitionId id, Generation generation) const override {
    return inner.rows(id, generation);
  }
  Result<std::vector<std::optional<Bytes>>> find_rows(
      PartitionId id, Generation generation, const std::vector<Bytes>& keys) const override {
    return inner.find_rows(id, generation, keys);
  }

  Store& inner;
};

class StoredDigests : public testing::Test {
 protected:
  static void tune(Options& options) {
    options.checkpoint_interval = 200ms;
    options.log_keep_bytes = 1;
    options.faults = true;
  }

  void start() {
    cluster_.wait_leader();
    cluster_.run_for(2s);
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

TEST_F(StoredDigests, ADamagedReplicaStoresNoneSoThatItCanRestart) {
  start();
  ASSERT_TRUE(record().digest);
  cluster_.crash(2);
  cluster_.crash(3);
  ASSERT_EQ(cluster_.ask(1, "KV.FAULT CORRUPT 1 a SILENT"), "OK");
  EXPECT_TRUE(cluster_.run_until([&] { return !record().digest; }, 60s));
}

struct MissingRecords : StoredDigests {
  void SetUp() override { start(); }
  void expect_stop() {
    EXPECT_TRUE(cluster_.run_until([&] { return cluster_.node(1).node == nullptr; }));
    EXPECT_THAT(cluster_.node(1).out.fatal, HasSubstr("do not match the digest of partition 1"));
  }
};

TEST_F(MissingRecords, ASenderWithAMissingRecordStopsBeforeItsSnapshotIsInstalled) {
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

TEST_F(MissingRecords, AStartFailsIfItsScanSkipsARecord) {
  cluster_.crash(1);
  const kv::Options options;
  const auto load = [&options](const store::Store& from) {
    AppliedState state{kData};
    raft::Restored restored;
    return load_checkpoint(from, options, SIZE_MAX, state, restored);
  };
  auto undigested = record();  // as releases before 0.8.0 stored it
  undigested.digest.reset();
  for (const auto& stored : {record(), undigested}) {
    store::Batch batch;
    batch.operations.emplace_back(store::PutPartition{kData, kv::Machine::encode(stored)});
    ASSERT_TRUE(store().write({&batch}));
    const auto skipped = load(SkippingStore(store()));
    ASSERT_FALSE(skipped);
    EXPECT_EQ(skipped.error().code, ErrorCode::kCorrupt);
    EXPECT_TRUE(load(store()));
  }
}

TEST_F(MissingRecords, ABackupWithAMissingRecordStopsTheNode) {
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
