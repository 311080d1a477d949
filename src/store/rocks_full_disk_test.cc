// Disks that fill, to the last byte: nothing ends, and everything goes on once there is room.
#include "store/rocks_full_disk.h"

#include <chrono>
#include <memory>
#include <string>
#include <thread>

#include "base/codec.h"
#include "base/prng.h"
#include "store/rocks_fixture.h"
#include "store/rocks_forgetful_fs.h"

namespace kvorum::store::testing {
namespace {

TEST(FreeBytes, AreTheAvailableFragments) {
  struct statvfs figures = {};
  figures.f_bsize = 1 << 20;
  figures.f_frsize = 4096;
  figures.f_blocks = 1000;
  figures.f_bfree = 20;
  figures.f_bavail = 10;
  EXPECT_EQ(free_bytes(figures), 40'960u);
}

TEST(FreeBytes, OfAFileSystemWithoutBlocksAreNotKnown) {
  struct statvfs figures = {};
  figures.f_bsize = figures.f_frsize = 4096;
  EXPECT_EQ(free_bytes(figures), std::nullopt);
}

class FullDisk : public ::testing::Test {
 protected:
  void SetUp() override {
    options_ = options_for(disk_->disk() + "/db", true);
    options_.environment = &environment_;
    options_.reserve_bytes = 2'000'000;
    options_.low_bytes = 8'000'000;
    options_.held_bytes = 4'000'000;
    options_.rotate_bytes = 200'000;
    disk_->set_free_bytes(40'000'000);
    disk_->fill(true);
    open();
  }
  void open() {
    auto opened = open_rocks(options_);
    ASSERT_TRUE(opened) << to_string(opened.error());
    store_ = std::move(*opened);
  }
  // Rows of 10 kB that no compression makes smaller, `keys` of them in turn.
  Result<void> put(int row, int keys) {
    const auto key = fmt::format("{:06}", row % keys);
    Bytes value;
    while (value.size() < 10'000) {
      put_fixed(value, chance_.next());
    }
    return write(*store_, {ChangeRows{kOne, kFirst, RowChanges().put(key, value)}}, false);
  }
  // What a node would do, until its space is low.
  int fill(int keys) {
    int row = 0;
    while (row < 100'000 && !store_->space().low) {
      EXPECT_TRUE(put(row++, keys));
    }
    return row;
  }
  // As clients would that try again.
  void put_with_patience(int rows, int keys) {
    for (int row = 0; row < rows; ++row) {
      wait_until([this] { return !store_->space().low; });
      ASSERT_TRUE(put(row, keys)) << row;
    }
  }
  void expect_votes(std::uint64_t term) {
    const HardState state{Term(term), NodeId(2), {}};
    EXPECT_TRUE(write(*store_, {PutHardState{kOne, state}}, true));
    EXPECT_EQ(store_->hard_state(kOne).value(), state);
  }
  template <class Done>
  void wait_until(const Done& done) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::minutes(3);
    while (!done() && std::chrono::steady_clock::now() < end) {
      std::this_thread::yield();
    }
    EXPECT_TRUE(done());
  }

  TemporaryFolder folder_;
  std::shared_ptr<ForgetfulFileSystem> disk_ =
      std::make_shared<ForgetfulFileSystem>(folder_.path());
  ForgetfulEnvironment environment_{disk_};
  RocksOptions options_;
  std::unique_ptr<Store> store_;
  Prng chance_{1};
};

TEST_F(FullDisk, StagedRecordsThatDoNotFitAreRefusedAndCanBeRepeated) {
  const auto model = open_mem();
  int refusals = 0;
  for (int row = 0; row < 40; ++row) {
    Bytes value;
    while (value.size() < (row == 22 ? 8'000'000U : 400'000U)) {
      put_fixed(value, chance_.next());
    }
    const Batch batch{{ChangeRows{kOne, kFirst, RowChanges().put(fmt::format("{:03}", row), value),
                                  row == 0 ? Staging::kFirst : Staging::kNext}}};
    if (const auto written = store_->write({&batch}); !written) {
      ASSERT_EQ(written.error().code, ErrorCode::kDiskFull);
      expect_votes(static_cast<std::uint64_t>(++refusals));
      disk_->set_free_bytes(400'000'000);
      ASSERT_TRUE(store_->write({&batch}));
    }
    ASSERT_TRUE(model->write({&batch}));
    if (row == 20) {
      disk_->set_free_bytes(0);
    }
  }
  EXPECT_EQ(refusals, 1);
  ASSERT_TRUE(write(*store_, {PutPartition{kOne, "new"}}, true));
  EXPECT_TRUE(rows(*store_, kOne, kFirst) == rows(*model, kOne, kFirst));
}

TEST_F(FullDisk, ACheckpointThatDoesNotFitIsNotIngestedAndLeavesTheReserve) {
  RowChanges changes;
  for (int row = 0; row < 100; ++row) {
    Bytes value;
    while (value.size() < 10'000) {
      put_fixed(value, chance_.next());
    }
    changes.put(std::to_string(row), value);
  }
  const std::vector<Operation> checkpoint{ChangeRows{kOne, kFirst, changes},
                                          PutPartition{kOne, "new"}};
  ASSERT_TRUE(write(*store_, {PutPartition{kOne, "old"}}, true));
  disk_->set_free_bytes(options_.reserve_bytes + 500'000);
  EXPECT_FALSE(ingest(*store_, checkpoint).value());
  EXPECT_FALSE(fs::exists(options_.path + "/CHECKPOINT"));
  EXPECT_EQ(store_->partition_record(kOne).value(), "old");
  EXPECT_EQ(rows(*store_, kOne, kFirst), "");
  expect_votes(2);
  disk_->set_free_bytes(40'000'000);
  EXPECT_TRUE(ingest(*store_, checkpoint).value());
  EXPECT_EQ(store_->partition_record(kOne).value(), "new");
}

TEST_F(FullDisk, OnlyASyncedLargeWriteMayUseThePreallocatedSpace) {
  store_ = nullptr;
  options_.held_bytes = 16'000'000;
  options_.rotate_bytes = 16'000'000;
  open();
  disk_->set_free_bytes(0);
  const Bytes value(2'000'000, 'v');
  const auto refused =
      write(*store_, {ChangeRows{kOne, kFirst, RowChanges().put("k", value)}}, false);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kDiskFull);
  EXPECT_TRUE(write(*store_, {AppendLog{kOne, {entry(1, 1, value)}}}, true));
  EXPECT_FALSE(write(*store_, {AppendLog{kOne, {entry(2, 1, Bytes(8'000'000, 'v'))}}}, true))
      << "half of it is kept for votes";
  expect_votes(2);
  EXPECT_EQ(rows(*store_, kOne, kFirst), "");
}

TEST_F(FullDisk, RowsThatAreWrittenOverNeverFillIt) {
  put_with_patience(6'000, 300);  // 60 MB, of 3 MB at a time
}

TEST_F(FullDisk, RowsThatFillItEndNothingAndGoWhenTheyAreDropped) {
  EXPECT_GT(fill(1'000'000), 500);
  expect_votes(2);
  ASSERT_TRUE(write(*store_, {DropGeneration{kOne, kFirst}}, true));
  wait_until([this] { return !store_->space().low; });
  EXPECT_GT(fill(1'000'000), 500);
}

TEST_F(FullDisk, AtNoByteFreeItStillVotesAndStarts) {
  fill(1'000'000);
  disk_->set_free_bytes(0);
  for (std::uint64_t term = 2; term < 50; ++term) {
    expect_votes(term);
  }
  const auto before = rows(*store_, kOne, kFirst);
  store_ = nullptr;
  disk_->set_free_bytes(0);
  open();
  EXPECT_EQ(rows(*store_, kOne, kFirst), before);
  expect_votes(60);
  const auto large = AppendLog{kOne, {entry(1, 1, Bytes(9'000'000, 'e'))}};
  const auto refused = write(*store_, {large}, true);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kDiskFull);
  disk_->set_free_bytes(40'000'000);
  wait_until([this] { return !store_->space().low; });
  EXPECT_TRUE(write(*store_, {large}, true));
}

// Each one may be flushed by itself.
TEST_F(FullDisk, AtNoByteFreeDeletionsMakeRoom) {
  const int rows = fill(1'000'000);
  disk_->set_free_bytes(0);
  for (int row = 0; row < rows; ++row) {
    const auto key = fmt::format("{:06}", row);
    ASSERT_TRUE(write(*store_, {ChangeRows{kOne, kFirst, RowChanges().erase(key)}}, true)) << row;
    for (int looks = 0; looks < 3; ++looks) {
      store_->space();
    }
  }
  expect_votes(2);
  put_with_patience(rows / 4, rows);  // a merge of half of them would not fit beside them
}

TEST_F(FullDisk, ObsoleteTablesAreDeletedWithoutAnotherWrite) {
  const auto obsolete = options_.path + "/000002.sst";
  ASSERT_TRUE(rocksdb::WriteStringToFile(disk_.get(), Bytes(30'000'000, 'o'), obsolete).ok());
  fill(1'000'000);
  wait_until([this] { return !store_->space().low; });
  EXPECT_TRUE(disk_->FileExists(obsolete, {}, nullptr).IsNotFound());
}

// Also while RocksDB flushes, and waits for room.
TEST_F(FullDisk, AStoreThatWaitsForRoomCanBeClosed) {
  fill(1'000'000);
  disk_->set_free_bytes(0);
  for (int row = 0; row < 300 && put(row, 300); ++row) {
  }
  store_ = nullptr;
  disk_->set_free_bytes(40'000'000);
  open();
  expect_votes(2);
}

}  // namespace
}  // namespace kvorum::store::testing
