#include "store/rocks_split_values.h"

#include <gmock/gmock.h>
#include <rocksdb/sst_file_reader.h>

#include "base/prng.h"
#include "store/rocks_fixture.h"

namespace kvorum::store::testing::rocks_split_values_test {
namespace {

constexpr auto kPiece = SplitValues::kPieceBytes;

class LongValues : public RocksTest {
 protected:
  void enable() { ASSERT_TRUE(write(*store_, {RaiseFormat{}}, true)); }
  void reopen() {
    store_.reset();
    store_ = open();
  }
  Bytes make_value(std::size_t size) {
    Bytes value(size, 'v');
    for (std::size_t at = 0; at < size; at += 4096) {
      value[at] = static_cast<char>(random_.next());
    }
    return value;
  }
  void put(const Bytes& key, std::size_t size) {
    expected_[key] = make_value(size);
    ASSERT_TRUE(write(*store_, {ChangeRows{kOne, kFirst, RowChanges().put(key, expected_[key])}}));
  }
  // Pieces look like the rows of another generation.
  std::size_t piece_records(Generation generation = kFirst) const {
    std::size_t count = 0;
    const Generation pieces(generation.value() | std::uint64_t{1} << 63);
    for (auto cursor = store_->rows(kOne, pieces); cursor->valid(); cursor->next()) {
      ++count;
    }
    return count;
  }
  void expect_values(Generation generation = kFirst) {
    std::map<Bytes, Bytes> found;
    const auto cursor = store_->rows(kOne, generation);
    for (; cursor->valid(); cursor->next()) {
      found.emplace(cursor->key(), cursor->value());
    }
    EXPECT_TRUE(cursor->status());
    EXPECT_TRUE(found == expected_);
    for (const auto& [key, value] : expected_) {
      EXPECT_TRUE(store_->find_rows(kOne, generation, {key}).value().front() == value) << key;
    }
  }
  RowChanges random_changes() {
    const std::array<std::size_t, 7> sizes{0,          9,          kPiece - 1,    kPiece,
                                           kPiece + 1, 2 * kPiece, 3 * kPiece + 5};
    RowChanges changes;
    for (int i = 0; i < 3; ++i) {
      const Bytes key(random_.below(4), '\0');
      if (random_.chance(1, 5)) {
        expected_.erase(key);
        changes.erase(key);
      } else {
        changes.put(key, expected_[key] = make_value(sizes.at(random_.below(sizes.size()))));
      }
    }
    return changes;
  }

  std::unique_ptr<Store> store_ = open(true);
  Prng random_{1};
  std::map<Bytes, Bytes> expected_;
};

TEST_F(LongValues, StayWholeUntilTheFormatIsRaised) {
  put("exact", kPiece);
  put("long", 3 * kPiece);
  EXPECT_EQ(piece_records(), 0U);
  enable();
  expect_values();
  ASSERT_TRUE(write(*store_, {RaiseFormat{}}, true));  // does not lower it
  reopen();
  put("long", 3 * kPiece);
  EXPECT_EQ(piece_records(), 3U);
  expect_values();
}

TEST_F(LongValues, LongKeysLeaveTheIndexOfATableSmall) {
  enable();
  RowChanges changes;
  for (int i = 0; i < 1000; ++i) {  // in threes that differ only at the end
    const auto key = std::to_string(i / 3) + Bytes(5000, 'k') + std::to_string(i);
    changes.put(key, expected_[key] = "v");
  }
  ASSERT_TRUE(
      ingest(*store_, {ChangeRows{kOne, kFirst, changes}, PutPartition{kOne, "record"}}).value());
  reopen();
  expect_values();
  store_.reset();
  std::uint64_t index_bytes = 0;
  for (const auto& file : fs::directory_iterator(path_)) {
    if (file.path().extension() == ".sst") {
      rocksdb::SstFileReader table{rocksdb::Options()};
      ASSERT_TRUE(table.Open(file.path()).ok());
      index_bytes += table.GetTableProperties()->index_size;
    }
  }
  EXPECT_GT(index_bytes, 0U);
  EXPECT_LT(index_bytes, changes.bytes() / 20);
}

TEST_F(LongValues, SurviveRandomChangesAndLeaveNoPieceBehind) {
  enable();
  auto generation = kFirst;
  for (int step = 0; step < 60 && !HasFailure(); ++step) {
    std::vector<Operation> operations;
    if (random_.chance(1, 8)) {
      operations.emplace_back(DropGeneration{kOne, std::exchange(generation, generation.next())});
      expected_.clear();
    }
    operations.emplace_back(ChangeRows{kOne, generation, random_changes()});
    operations.emplace_back(PutPartition{kOne, "record"});
    ASSERT_TRUE(random_.chance(1, 2) ? ingest(*store_, operations).value()
                                     : write(*store_, operations, true).has_value());
    if (random_.chance(1, 6)) {
      reopen();
    }
    expect_values(generation);
    std::size_t records = 0;
    for (const auto& [key, value] : expected_) {
      records += value.size() > kPiece ? (value.size() + kPiece - 1) / kPiece : 0;
    }
    EXPECT_EQ(piece_records(generation), records) << step;
    EXPECT_EQ(piece_records(Generation(generation.value() - 1)), 0U) << step;
  }
}

TEST_F(LongValues, ACursorReadsThePiecesOfItsOwnTime) {
  enable();
  put("k", 3 * kPiece);
  const auto before = expected_["k"];
  const auto cursor = store_->rows(kOne, kFirst);
  put("k", 2 * kPiece);
  EXPECT_TRUE(cursor->value() == before);
}

TEST_F(LongValues, GoWithTheirPartitionEvenInTheSameWrite) {
  enable();
  put("old", 2 * kPiece);
  ASSERT_TRUE(
      write(*store_, {ChangeRows{kOne, kFirst, RowChanges().put("new", make_value(2 * kPiece))},
                      DropPartition{kOne}}));
  EXPECT_EQ(piece_records(), 0U);
}

TEST_F(LongValues, AMissingPieceIsDamage) {
  enable();
  put("k", 3 * kPiece);
  const Generation pieces(kFirst.value() | std::uint64_t{1} << 63);
  ASSERT_TRUE(
      write(*store_, {ChangeRows{kOne, pieces, RowChanges().erase(Bytes("\0\0\0\1k", 5))}}));
  EXPECT_EQ(store_->find_rows(kOne, kFirst, {"k"}).error().code, ErrorCode::kCorrupt);
  EXPECT_THAT(rows(*store_, kOne, kFirst), ::testing::HasSubstr("is missing"));
}

TEST_F(LongValues, ALongLogEntryIsReadBackAfterARestart) {
  const auto payload = make_value(5 * kPiece);
  ASSERT_TRUE(write(*store_,
                    {AppendLog{kOne, {entry(1, 1), entry(2, 1, payload), entry(3, 1)}},
                     TruncateLog{kOne, Index(3)}, PutPartition{kOne, "record"}},
                    true));
  for (int life = 0; life < 2; ++life, reopen()) {
    const auto log = store_->read_log(kOne, Index(1), Index(3), SIZE_MAX);
    ASSERT_EQ(show(log), "1:1 2:1");
    EXPECT_TRUE(*log->back().payload == payload);
    EXPECT_EQ(store_->partition_record(kOne).value(), "record");
  }
}

}  // namespace
}  // namespace kvorum::store::testing::rocks_split_values_test
