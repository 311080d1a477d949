// What ingested checkpoints do to the files of a database.
#include <gmock/gmock.h>

#include <thread>

#include "store/rocks_fixture.h"

namespace kvorum::store::testing::rocks_ingest_test {
namespace {

class Ingest : public RocksTest {
 protected:
  static bool ingest_value(Store& store, const Bytes& value) {
    return ingest(store, {ChangeRows{kOne, kFirst, RowChanges().put("k", value)},
                          PutPartition{kOne, value}})
        .value();
  }
};

TEST_F(Ingest, RaisesTheFormatFileFirst) {
  auto store = open(true);
  ASSERT_TRUE(write(*store, {PutPartition{kOne, "small"}}, true));
  EXPECT_EQ(read_file(path_ + "/FORMAT"), "4\n");
  ASSERT_TRUE(write(*store, {PrepareIngest{kOne}}, true));
  EXPECT_EQ(read_file(path_ + "/FORMAT"), "6\n");
  store.reset();
  open().reset();
  EXPECT_EQ(read_file(path_ + "/FORMAT"), "6\n");
}

TEST_F(Ingest, TheSequenceNumbersThatItTakesAreNotMissingRecords) {
  for (int life = 0; life < 3; ++life) {
    const auto store = open(life == 0);
    for (const auto* value : {"1", "2"}) {
      append(*store, 1);
      ASSERT_TRUE(ingest_value(*store, value));
    }
  }
  EXPECT_EQ(extent(*open(), kOne), "0/0..6");
}

TEST_F(Ingest, AMissingWriteAheadLogIsStillDetected) {
  fs::path lost;
  for (int life = 0; life < 3; ++life) {
    const auto store = open(life == 0);
    ASSERT_TRUE(ingest_value(*store, "1"));
    append(*store, life == 0 ? 1 : 0);
    lost = life == 1 ? newest_log(path_) : lost;
  }
  ASSERT_TRUE(fs::remove(lost));
  EXPECT_THAT(refusal().detail, ::testing::HasSubstr("records are missing"));
}

TEST_F(Ingest, ATableThatTheManifestLostIsDetectedDespiteALaterCheckpoint) {
  auto store = open(true);
  ASSERT_TRUE(ingest_value(*store, "1"));
  auto name = read_file(path_ + "/CURRENT");
  name.pop_back();
  const auto manifest = read_file(path_ + "/" + name);
  ASSERT_TRUE(ingest_value(*store, "2"));
  ASSERT_TRUE(write(*store, {PutPartition{kOne, "3"}}, true));
  store.reset();
  write_file(path_ + "/" + name, manifest);
  EXPECT_THAT(refusal().detail, ::testing::HasSubstr("a checkpoint of partition 1 is missing"));
}

TEST_F(Ingest, ALinkThatACrashLeftDoesNotDamageItsTable) {
  const auto store = open(true);
  ASSERT_TRUE(ingest(*store, {ChangeRows{kOne, kFirst, RowChanges().put("a", "1")},
                              PutPartition{kOne, "1"}})
                  .value());
  fs::path table;
  for (const auto& file : fs::directory_iterator(path_)) {
    table = file.path().extension() == ".sst" ? std::max(table, file.path()) : table;
  }
  const auto before = read_file(table);
  fs::create_hard_link(table, path_ + "/CHECKPOINT");
  ASSERT_TRUE(ingest_value(*store, "2"));
  EXPECT_EQ(read_file(table), before);
  EXPECT_EQ(rows(*store, kOne, kFirst), "a=1 k=2");
}

TEST_F(Ingest, RunsBesideWritesAndNeverOverwritesOneThatFollowsItsWithdrawal) {
  auto store = open(true);
  constexpr PartitionId kOther{2};
  for (int round = 0; round < 20; ++round) {
    ASSERT_TRUE(write(*store, {PrepareIngest{kOne}}, true));
    Checkpoint checkpoint{
        {{ChangeRows{kOne, kFirst, RowChanges().put("k", "old")}, PutPartition{kOne, "old"}}}};
    std::thread ingester([&] { EXPECT_TRUE(store->ingest(checkpoint)); });
    for (int i = 0; i < round; ++i) {
      append(*store, 1);
      EXPECT_TRUE(write(*store, {ChangeRows{kOther, kFirst, RowChanges().put("k", "other")}}));
    }
    checkpoint.withdrawn = true;
    EXPECT_TRUE(write(*store, {ChangeRows{kOne, kFirst, RowChanges().put("k", "new")},
                               PutPartition{kOne, "new"}}));
    ingester.join();
    ASSERT_EQ(store->partition_record(kOne).value(), "new");
    ASSERT_EQ(rows(*store, kOne, kFirst), "k=new");
  }
  store.reset();
  EXPECT_EQ(extent(*open(), kOne), "0/0..190");
}

}  // namespace
}  // namespace kvorum::store::testing::rocks_ingest_test
