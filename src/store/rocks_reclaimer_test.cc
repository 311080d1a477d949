// Dropped data frees its disk space, although nothing else is written.
#include <algorithm>
#include <chrono>
#include <set>
#include <thread>

#include "base/codec.h"
#include "base/prng.h"
#include "store/rocks_fixture.h"
#include "store/rocks_forgetful_fs.h"

namespace kvorum::store::testing::reclaimer_test {
namespace {

constexpr PartitionId kTwo{2};
constexpr Generation kSecond{2};
constexpr std::size_t kRowBytes = 10'000;
constexpr int kRows = 600;

class DroppedData : public ::testing::Test {
 protected:
  DroppedData() { options_.rotate_bytes = 200'000; }

  void open() {
    store_ = nullptr;
    store_ = open_rocks(options_).value();
  }
  Bytes random_value() {
    Bytes value;
    while (value.size() < kRowBytes) {
      put_fixed(value, prng_.next());
    }
    return value;
  }
  void fill(PartitionId partition, int count = kRows) {
    for (int row = 0; row < count; ++row) {
      const auto changes = RowChanges().put(std::to_string(prng_.next()), random_value());
      ASSERT_TRUE(write(*store_, {ChangeRows{partition, kFirst, changes}}));
    }
  }
  std::uintmax_t bytes_of(ByteView extension) const {
    std::uintmax_t total = 0;
    for (const auto& file : fs::directory_iterator(options_.path)) {
      std::error_code deleted;
      const auto size = file.file_size(deleted);
      total += !deleted && file.path().extension() == extension ? size : 0;
    }
    return total;
  }
  // An idle node only checks its space.
  bool shrinks_to(ByteView extension, std::uintmax_t bytes, std::chrono::seconds timeout = 60s) {
    const auto end = std::chrono::steady_clock::now() + timeout;
    while (bytes_of(extension) > bytes && std::chrono::steady_clock::now() < end) {
      store_->space();
      std::this_thread::sleep_for(10ms);  // tidy: allow test-sleep, because it polls
    }
    return bytes_of(extension) <= bytes;
  }
  static int count(RowCursor& cursor) {
    int rows = 0;
    for (; cursor.valid(); cursor.next()) {
      ++rows;
    }
    EXPECT_TRUE(cursor.status());
    return rows;
  }

  TemporaryFolder folder_;
  std::shared_ptr<ForgetfulFileSystem> disk_ =
      std::make_shared<ForgetfulFileSystem>(folder_.path());
  ForgetfulEnvironment environment_{disk_};
  RocksOptions options_ = options_for(folder_.database(), true);
  std::unique_ptr<Store> store_;
  Prng prng_{1};
};

TEST_F(DroppedData, OfAPartitionIsFreedAndItsNeighbourStays) {
  open();
  fill(kTwo, 50);
  fill(kOne);
  ASSERT_TRUE(write(*store_, {DropPartition{kOne}}));
  EXPECT_TRUE(shrinks_to(".sst", 70 * kRowBytes));
  open();
  EXPECT_EQ(count(*store_->rows(kOne, kFirst)), 0);
  EXPECT_EQ(count(*store_->rows(kTwo, kFirst)), 50);
}

TEST_F(DroppedData, IsFreedAfterARestart) {
  open();
  fill(kOne);
  ASSERT_TRUE(write(*store_, {DropGeneration{kOne, kFirst}, PutPartition{kOne, "flushed"}}, true));
  open();
  EXPECT_TRUE(shrinks_to(".sst", 10 * kRowBytes));
  EXPECT_EQ(store_->partition_record(kOne).value(), "flushed");
}

// Such a table overlaps no other, so RocksDB puts it in the last level.
TEST_F(DroppedData, OfIngestedCheckpointsIsFreed) {
  open();
  RowChanges changes;
  for (int row = 0; row < kRows; ++row) {
    changes.put(std::to_string(row), random_value());
  }
  ASSERT_TRUE(
      ingest(*store_, {ChangeRows{kOne, kFirst, changes}, PutPartition{kOne, "1"}}).value());
  EXPECT_FALSE(shrinks_to(".sst", kRows * kRowBytes, 3s)) << "the search at startup has ended";
  ASSERT_TRUE(ingest(*store_, {DropGeneration{kOne, kFirst},
                               ChangeRows{kOne, kSecond, RowChanges().put("k", "v")},
                               PutPartition{kOne, "2"}})
                  .value());
  EXPECT_TRUE(shrinks_to(".sst", 10 * kRowBytes));
  EXPECT_EQ(rows(*store_, kOne, kSecond), "k=v");
}

TEST_F(DroppedData, StaysForAnOpenCursorAndIsFreedAfterIt) {
  open();
  fill(kOne);
  auto cursor = store_->rows(kOne, kFirst);
  ASSERT_TRUE(write(*store_, {DropGeneration{kOne, kFirst}}));
  EXPECT_FALSE(shrinks_to(".sst", kRows * kRowBytes / 2, 3s));
  EXPECT_EQ(count(*cursor), kRows);
  cursor = nullptr;
  EXPECT_TRUE(shrinks_to(".sst", 10 * kRowBytes));
}

class ReplacedData : public DroppedData {
 protected:
  static constexpr Generation kCopy{5};

  // Records are staged in tables only after the flush that follows the start.
  void SetUp() override {
    open();
    for (Generation next = kFirst; !fs::exists(options_.path + "/0.CHECKPOINT");
         next = next.next()) {
      ASSERT_TRUE(write(*store_, {ChangeRows{kTwo, next, {}, Staging::kFirst}}));
    }
    ASSERT_TRUE(write(*store_, {PutPartition{kTwo, "record"}}));
  }
  void stage(Generation generation) {
    for (int row = 0; row < kRows; ++row) {
      ASSERT_TRUE(write(
          *store_,
          {ChangeRows{kOne, generation, RowChanges().put(fmt::format("{:04}", row), random_value()),
                      row == 0 ? Staging::kFirst : Staging::kNext}}));
    }
    ASSERT_TRUE(write(*store_, {PutPartition{kOne, "staged"}}, true));
  }
  std::set<fs::path> large_tables() const {
    std::set<fs::path> tables;
    for (const auto& file : fs::directory_iterator(options_.path)) {
      std::error_code deleted;
      if (file.path().extension() == ".sst" &&
          file.file_size(deleted) > 2 * options_.rotate_bytes && !deleted) {
        tables.insert(file.path());
      }
    }
    return tables;
  }
};

TEST_F(ReplacedData, IsDeletedAfterTheLastCursorAndTheCopyIsNotCompacted) {
  stage(kFirst);
  const auto old_tables = large_tables();
  stage(kCopy);
  auto copied = large_tables();
  std::erase_if(copied, [&](const auto& table) { return old_tables.contains(table); });
  ASSERT_GT(copied.size(), 10U);
  auto cursor = store_->rows(kOne, kFirst);
  ASSERT_TRUE(ingest(*store_,
                     {DropGeneration{kOne, kFirst, kCopy},
                      ChangeRows{kOne, kCopy, RowChanges().erase("0300")}, PutPartition{kOne, "2"}})
                  .value());
  EXPECT_FALSE(shrinks_to(".sst", 3 * kRows * kRowBytes / 2, 5s));
  EXPECT_EQ(store_->space().spare, 0U) << "further rewrites would pile up";
  EXPECT_EQ(count(*cursor), kRows);
  cursor = nullptr;
  EXPECT_TRUE(shrinks_to(".sst", 3 * kRows * kRowBytes / 2));
  EXPECT_GT(store_->space().spare, 0U);
  EXPECT_TRUE(std::ranges::includes(large_tables(), copied));
  open();
  EXPECT_EQ(count(*store_->rows(kOne, kFirst)), 0);
  EXPECT_EQ(count(*store_->rows(kOne, kCopy)), kRows - 1);
}

TEST_F(ReplacedData, ThatOrdinaryCheckpointsWroteIsCompacted) {
  fill(kOne);
  stage(kCopy);
  ASSERT_TRUE(write(*store_, {DropGeneration{kOne, kFirst, kCopy}, PutPartition{kOne, "2"}}));
  EXPECT_TRUE(shrinks_to(".sst", 3 * kRows * kRowBytes / 2));
  EXPECT_EQ(count(*store_->rows(kOne, kCopy)), kRows);
}

TEST_F(ReplacedData, OfADroppedPartitionDoesNotTakeItsSuccessorsRecords) {
  auto cursor = store_->rows(kTwo, kFirst);  // it delays the deletion
  fill(kTwo);
  ASSERT_TRUE(write(*store_, {DropGeneration{kOne, kFirst, kCopy}, PutPartition{kOne, "2"}}));
  ASSERT_TRUE(write(*store_, {DropPartition{kOne}}));
  stage(kSecond);
  ASSERT_TRUE(write(*store_, {DropPartition{kTwo}}));
  cursor = nullptr;
  EXPECT_TRUE(shrinks_to(".sst", 3 * kRows * kRowBytes / 2));
  EXPECT_EQ(count(*store_->rows(kOne, kSecond)), kRows);
}

TEST_F(ReplacedData, IsNotDeletedBeforeTheSwitchIsDurable) {
  options_.path = disk_->disk() + "/db";
  options_.environment = &environment_;
  open();
  stage(kFirst);
  stage(kCopy);
  ASSERT_TRUE(write(*store_, {DropGeneration{kOne, kFirst, kCopy}, PutPartition{kOne, "2"}}));
  EXPECT_TRUE(shrinks_to(".sst", 3 * kRows * kRowBytes / 2));
  disk_->cut_power_after(0);
  store_ = nullptr;
  disk_->restore(false, prng_);
  open();
  EXPECT_EQ(store_->partition_record(kOne).value(), "2");
  EXPECT_EQ(count(*store_->rows(kOne, kCopy)), kRows);
}

TEST_F(DroppedData, InLogsIsFreedAlthoughAnIdlePartitionHasAnOlderEntry) {
  open();
  ASSERT_TRUE(write(*store_, {AppendLog{kTwo, {entry(1, 1)}}}));
  for (std::uint64_t index = 1; index <= kRows; ++index) {
    ASSERT_TRUE(write(*store_, {AppendLog{kOne, {entry(index, 1, random_value())}}}));
  }
  ASSERT_TRUE(write(*store_, {DropPartition{kOne}}));
  EXPECT_TRUE(shrinks_to(".log", 8 * options_.rotate_bytes));
  open();
  EXPECT_EQ(show(store_->read_log(kTwo, Index(1), Index(1), 1000)), "1:1");
}

TEST_F(DroppedData, IsFreedAlthoughItIsLargerThanTheFreeSpace) {
  options_.path = disk_->disk() + "/db";
  options_.environment = &environment_;
  options_.reserve_bytes = 100'000;
  open();
  RowChanges changes;
  for (int row = 0; row < kRows; ++row) {
    changes.put(std::to_string(row), random_value());
  }
  ASSERT_TRUE(
      ingest(*store_, {ChangeRows{kOne, kFirst, changes}, PutPartition{kOne, "1"}}).value());
  disk_->set_free_bytes(kRows * kRowBytes / 2);
  ASSERT_TRUE(write(*store_, {DropPartition{kOne}}));
  EXPECT_FALSE(store_->space().low);
  EXPECT_TRUE(shrinks_to(".sst", 10 * kRowBytes));
}

}  // namespace
}  // namespace kvorum::store::testing::reclaimer_test
