#include "store/rocks_read_ahead.h"

#include <gtest/gtest.h>

#include <string>
#include <thread>

namespace kvorum::store::read_ahead_test {
namespace {

constexpr std::size_t kValueBytes = 1024;
constexpr std::size_t kBatchRecords = kReadAheadBatchBytes / kValueBytes;
constexpr std::size_t kManyRecords = 10 * kReadAheadBatches * kBatchRecords;

Bytes value_of(std::size_t number) {
  return Bytes(kValueBytes, static_cast<char>('a' + number % 26));
}

struct Usage {
  std::size_t records = 0;
  bool on_other_thread = false;
  LoadProgress progress;
};

// The keys are the numbers below `count`. A damaged source fails after the last one.
class Source final : public RowCursor {
 public:
  Source(std::size_t count, bool damaged, Usage& usage)
      : count_(count), damaged_(damaged), usage_(usage) {}

  const std::optional<Bytes>& partition_record() const override { return record_; }
  bool valid() const override { return at_ < count_; }
  ByteView key() const override { return key_; }
  ByteView value() const override { return value_; }
  void next() override {
    ++usage_.records;
    usage_.on_other_thread = usage_.on_other_thread || std::this_thread::get_id() != owner_;
    move_to(at_ + 1);
  }
  void seek(ByteView key) override { move_to(std::stoul(Bytes(key))); }
  Result<void> status() const override {
    return damaged_ && !valid() ? fail(ErrorCode::kCorrupt, "bad block") : Result<void>();
  }

 private:
  void move_to(std::size_t at) {
    at_ = at;
    key_ = std::to_string(at);
    value_ = value_of(at);
  }

  std::size_t count_;
  bool damaged_;
  Usage& usage_;
  std::thread::id owner_ = std::this_thread::get_id();
  std::optional<Bytes> record_ = "record";
  std::size_t at_ = 0;
  Bytes key_ = "0";
  Bytes value_ = value_of(0);
};

void expect_records(RowCursor& cursor, std::size_t begin, std::size_t end) {
  for (auto number = begin; number < end; ++number, cursor.next()) {
    ASSERT_TRUE(cursor.valid() && cursor.status()) << number;
    ASSERT_EQ(cursor.key(), std::to_string(number));
    ASSERT_EQ(cursor.value(), value_of(number));
  }
}

TEST(ReadAhead, YieldsAllRecordsAndThenTheStatus) {
  for (const auto count : {std::size_t{0}, std::size_t{1}, 2 * kBatchRecords, kManyRecords}) {
    for (const bool damaged : {false, true}) {
      Usage usage;
      const auto cursor =
          read_ahead(std::make_unique<Source>(count, damaged, usage), usage.progress);
      EXPECT_EQ(cursor->partition_record(), "record");
      expect_records(*cursor, 0, count);
      EXPECT_FALSE(cursor->valid());
      EXPECT_EQ(cursor->status().has_value(), !damaged) << count;
      EXPECT_EQ(usage.on_other_thread, count == kManyRecords);
      EXPECT_EQ(usage.progress.records.load(), count);
    }
  }
}

TEST(ReadAhead, StaysCloseAndStopsWhenDestroyed) {
  constexpr std::size_t kTaken = 2 * kReadAheadBatches * kBatchRecords;
  Usage usage;
  expect_records(*read_ahead(std::make_unique<Source>(SIZE_MAX, false, usage), usage.progress), 0,
                 kTaken);
  EXPECT_TRUE(usage.on_other_thread);
  EXPECT_LE(usage.records, kTaken + (kReadAheadBatches + 1) * kBatchRecords);
}

TEST(ReadAhead, SeekDiscardsWhatWasReadAhead) {
  Usage usage;
  const auto cursor =
      read_ahead(std::make_unique<Source>(kManyRecords, false, usage), usage.progress);
  expect_records(*cursor, 0, kManyRecords / 2);
  cursor->seek("7");
  expect_records(*cursor, 7, kManyRecords);
  EXPECT_FALSE(cursor->valid());
}

}  // namespace
}  // namespace kvorum::store::read_ahead_test
