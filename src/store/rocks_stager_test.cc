// Staged records: which way they take, and that the result is the same.
#include "store/rocks_stager.h"

#include <algorithm>

#include "base/prng.h"
#include "base/test_mutant.h"
#include "store/rocks_fixture.h"

namespace kvorum::store::testing::rocks_stager_test {
namespace {

constexpr Generation kStaged{7};
constexpr ByteView kMarker = "a value that is easy to find";

class Staged : public RocksTest {
 protected:
  void SetUp() override {
    options_.rotate_bytes = 100'000;
    reopen();
    ASSERT_TRUE(write(*store_, {RaiseFormat{}}, true));
  }
  void reopen() {
    store_.reset();
    store_ = open_rocks(options_).value();
  }
  void stage(Staging staging, ByteView key, ByteView value, PartitionId partition = kOne) {
    ASSERT_TRUE(
        write(*store_, {ChangeRows{partition, kStaged, RowChanges().put(key, value), staging}}));
  }
  void publish(PartitionId partition = kOne) {
    ASSERT_TRUE(write(*store_, {PutPartition{partition, "record"}}, true));
  }
  std::ptrdiff_t files_with(const std::string& extension, ByteView bytes = "") const {
    return std::ranges::count_if(fs::directory_iterator(path_), [&](const auto& file) {
      return file.path().extension() == extension && read_file(file).find(bytes) != Bytes::npos;
    });
  }
  // Stages records until a flush has made way for a table.
  void begin_table(PartitionId partition = kOne) {
    const auto open = files_with(".CHECKPOINT");
    stage(Staging::kFirst, "0", "first", partition);
    for (int i = 0; i < 100'000 && files_with(".CHECKPOINT") == open; ++i) {
      stage(Staging::kNext, fmt::format("0{:06}", i), "", partition);
    }
    ASSERT_GT(files_with(".CHECKPOINT"), open);
  }
  Bytes value_of(const Bytes& key, PartitionId partition = kOne) const {
    return store_->find_rows(partition, kStaged, {key}).value().front().value_or("absent");
  }

  RocksOptions options_ = options_for(path_, true);
  std::unique_ptr<Store> store_;
};

TEST_F(Staged, RecordsBypassTheWriteAheadLog) {
  begin_table();
  stage(Staging::kNext, "a", kMarker);
  publish();
  EXPECT_EQ(files_with(".log", kMarker), 0);
  EXPECT_EQ(files_with(".CHECKPOINT"), 0);
  reopen();
  EXPECT_EQ(value_of("a"), kMarker);
}

TEST_F(Staged, AGenerationThatFitsInOneWriteTakesTheWriteAheadLog) {
  begin_table(PartitionId(2));
  ASSERT_TRUE(write(*store_,
                    {ChangeRows{kOne, kStaged, RowChanges().put("a", kMarker), Staging::kFirst},
                     PutPartition{kOne, "record"}},
                    true));
  EXPECT_EQ(files_with(".log", kMarker), 1);
}

TEST_F(Staged, AFullTableIsIngested) {
  begin_table();
  stage(Staging::kNext, "a", Bytes(2 * options_.rotate_bytes, 'v'));
  EXPECT_EQ(files_with(".CHECKPOINT"), 0);
  EXPECT_EQ(value_of("a").size(), 2 * options_.rotate_bytes);
}

TEST_F(Staged, TheFirstRecordsReplaceThoseOfAnEarlierAttempt) {
  begin_table();
  stage(Staging::kNext, "a", Bytes(3 * SplitValues::kPieceBytes, 'a'));
  stage(Staging::kNext, "b", "stale");
  reopen();
  EXPECT_EQ(files_with(".CHECKPOINT"), 0);
  begin_table(PartitionId(2));
  stage(Staging::kFirst, "a", Bytes(SplitValues::kPieceBytes, 'n'));
  stage(Staging::kNext, "c", Bytes(2 * SplitValues::kPieceBytes + 1, 'c'));
  publish();
  reopen();
  EXPECT_TRUE(rows(*store_, kOne, kStaged) ==
              fmt::format("a={} c={}", Bytes(SplitValues::kPieceBytes, 'n'),
                          Bytes(2 * SplitValues::kPieceBytes + 1, 'c')));
}

TEST_F(Staged, MoreGenerationsThanOpenTablesAreAllStored) {
  begin_table();
  const auto last = static_cast<std::uint32_t>(Stager::kMaxOpenTables + 2);
  for (std::uint32_t id = 2; id <= last; ++id) {
    stage(Staging::kFirst, "a", "1", PartitionId(id));
  }
  EXPECT_EQ(files_with(".CHECKPOINT"), Stager::kMaxOpenTables);
  for (std::uint32_t id = 2; id <= last; ++id) {
    stage(Staging::kNext, "b", "2", PartitionId(id));
    publish(PartitionId(id));
    EXPECT_EQ(rows(*store_, PartitionId(id), kStaged), "a=1 b=2");
  }
}

// Also with records out of order, drops and ordinary writes in between, and compactions.
TEST_F(Staged, AnyMixOfWritesEndsAsInMemory) {
  options_.rotate_bytes = 20'000;
  reopen();
  const auto model = open_mem();
  Prng random(1);
  int key = 0;
  const auto operation = [&]() -> Operation {
    const auto choice = random.below(100);
    if (choice < 4) {
      return choice < 3 ? Operation(DropGeneration{kOne, kStaged}) : DropPartition{kOne};
    }
    const auto staging = choice < 8    ? Staging::kNone
                         : choice < 16 ? Staging::kFirst
                                       : Staging::kNext;
    key = staging == Staging::kFirst || choice == 99 ? 0 : key;
    RowChanges changes;
    for (auto count = random.below(8); count > 0; --count) {
      const auto name = fmt::format("{:05}", key += static_cast<int>(1 + random.below(3)));
      random.chance(1, 20) ? changes.erase(name)
                           : changes.put(name, Bytes(random.below(4000), 'v'));
    }
    return ChangeRows{kOne, kStaged, std::move(changes), staging};
  };
  int tables = 0;
  for (int step = 0; step < 400; ++step) {
    Batch batch{{operation()}, true};
    if (random.chance(1, 5)) {
      batch.operations.push_back(operation());
    }
    const bool publishes = random.chance(1, 8);
    if (publishes) {
      batch.operations.emplace_back(PutPartition{kOne, "record"});
    }
    ASSERT_TRUE(store_->write({&batch}) && model->write({&batch}));
    tables += files_with(".CHECKPOINT") > 0 ? 1 : 0;
    if (publishes) {
      ASSERT_TRUE(rows(*store_, kOne, kStaged) == rows(*model, kOne, kStaged)) << step;
    }
  }
  EXPECT_GT(tables, 0);
}

}  // namespace
}  // namespace kvorum::store::testing::rocks_stager_test
