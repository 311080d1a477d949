// What ingested checkpoints do to the files of a database.
#include <gmock/gmock.h>
#include <rocksdb/db.h>

#include <algorithm>
#include <chrono>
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

class Compactions : public RocksTest {
 protected:
  static constexpr std::uint64_t kMuchData = std::uint64_t{1} << 30;
  static constexpr int kDeferred = 24;

  void SetUp() override {
    options_.deferred_tables = kDeferred;
    options_.rotate_bytes = 100'000;
    store_ = open_rocks(options_).value();
  }
  void add_tables(int count, std::uint64_t data_bytes) {
    for (int i = 0; i < count; ++i) {
      ASSERT_TRUE(ingest(*store_, {ChangeRows{kOne, kFirst, RowChanges().put("k", "v")},
                                   PutPartition{kOne, "record", data_bytes}})
                      .value());
    }
  }
  // The store reconsiders its compactions after this many writes.
  void measure() { append(*store_, 70); }
  std::ptrdiff_t tables() const {
    return std::ranges::count_if(fs::directory_iterator(path_), [](const auto& file) {
      return file.path().extension() == ".sst";
    });
  }
  // From the manifest, because replaced files stay on disk until all older compactions have ended.
  std::size_t live_tables(const std::string& family) const {
    rocksdb::DB* opened = nullptr;
    std::vector<rocksdb::ColumnFamilyHandle*> handles;
    for (int attempt = 0; opened == nullptr; ++attempt) {  // the store may just delete a file
      const auto status = rocksdb::DB::OpenForReadOnly({}, path_, {{"default", {}}, {family, {}}},
                                                       &handles, &opened);
      if (!status.ok() && attempt == 100) {
        ADD_FAILURE() << status.ToString();
        return 0;
      }
    }
    const std::unique_ptr<rocksdb::DB> db(opened);
    rocksdb::ColumnFamilyMetaData files;
    db->GetColumnFamilyMetaData(handles.back(), &files);
    for (auto* const handle : handles) {
      EXPECT_TRUE(db->DestroyColumnFamilyHandle(handle).ok());
    }
    return files.file_count;
  }
  bool shrinks_below(std::size_t count, const std::string& family = "data") {
    const auto end = std::chrono::steady_clock::now() + 60s;
    while (std::chrono::steady_clock::now() < end) {
      if (live_tables(family) < count) {
        return true;
      }
      measure();
    }
    return false;
  }
  void defer() {
    add_tables(1, kMuchData);
    measure();
    add_tables(kDeferred - 2, kMuchData);
    measure();
    ASSERT_GE(tables(), kDeferred - 1);
  }

  RocksOptions options_ = options_for(path_, true);
  std::unique_ptr<Store> store_;
};

TEST_F(Compactions, AreDeferredUntilTheDataShrinks) {
  defer();
  add_tables(1, 1);
  EXPECT_TRUE(shrinks_below(16));
}

TEST_F(Compactions, AreDeferredUntilTooManyTablesWait) {
  defer();
  add_tables(8, kMuchData);  // the first ones went to the empty levels
  EXPECT_TRUE(shrinks_below(16));
}

TEST_F(Compactions, OfMetadataDoNotWaitForThoseOfData) {
  const auto loading = store_->all_rows(kOne, kFirst);
  constexpr int kTables = 24;
  add_tables(kTables, 0);
  for (int rotations = 0; rotations < 24;) {
    const auto log = newest_log(path_);
    ASSERT_TRUE(write(*store_, {PutRecord{"name", Bytes(options_.rotate_bytes, 'v')}}, true));
    rotations += newest_log(path_) != log ? 1 : 0;
  }
  EXPECT_TRUE(shrinks_below(12, "meta"));
  EXPECT_GE(live_tables("data"), std::size_t{kTables});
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
