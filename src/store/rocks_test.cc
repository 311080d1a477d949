// What only a store on disk can get wrong: presence, format, lock, damage, a full disk, failing
// writes and syncs.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <rocksdb/db.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/snapshot.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>

#include "base/prng.h"
#include "base/test_size.h"
#include "store/rocks_fixture.h"
#include "store/rocks_forgetful_fs.h"
#include "store/rocks_keys.h"
#include "store/wal_scan.h"

namespace kvorum::store::testing {
namespace {

using ::testing::HasSubstr;

// Where its records end, and the zeros begin.
std::size_t used_bytes(const fs::path& log) { return scan_wal(read_file(log)).whole_bytes; }

using Families = std::vector<std::string>;

// Opens it with RocksDB alone, for as long as `use` runs.
using Handles = std::vector<rocksdb::ColumnFamilyHandle*>;
void use_bare(const std::string& path, const Families& families, rocksdb::Env* environment,
              const std::function<void(rocksdb::DB& db, const Handles& handles)>& use) {
  std::vector<rocksdb::ColumnFamilyDescriptor> descriptors;
  for (const auto& name : families) {
    descriptors.emplace_back(name, rocksdb::ColumnFamilyOptions());
  }
  rocksdb::Options options;
  options.env = environment;
  options.create_if_missing = true;
  options.create_missing_column_families = true;
  Handles handles;
  rocksdb::DB* db = nullptr;
  const auto status = rocksdb::DB::Open(options, path, descriptors, &handles, &db);
  ASSERT_TRUE(status.ok()) << status.ToString();
  use(*db, handles);
  for (auto* handle : handles) {
    EXPECT_TRUE(db->DestroyColumnFamilyHandle(handle).ok());
  }
  delete db;
}
const Families kThese{"default", "log", "meta", "data"};

std::string format_of(const std::string& path) {
  std::string version;
  use_bare(path, kThese, rocksdb::Env::Default(), [&](rocksdb::DB& db, const Handles& handles) {
    EXPECT_TRUE(db.Get({}, handles[2], "f", &version).ok());
  });
  return version;
}

TEST_F(RocksTest, AnAppendComparesFewKeysHoweverManyCameBefore) {
  constexpr std::uint64_t kAppends = 1000;
  const auto store = open(true);
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
  const auto before = rocksdb::get_perf_context()->user_key_comparison_count;
  for (std::uint64_t index = 1; index <= kAppends; ++index) {
    ASSERT_TRUE(write(*store, {AppendLog{kOne, {entry(index, 1)}}}));
  }
  const auto comparisons = rocksdb::get_perf_context()->user_key_comparison_count - before;
  EXPECT_GT(comparisons, 0U);
  EXPECT_LE(comparisons, 3 * kAppends) << "a skip list takes over 10 for each";
}

TEST_F(RocksTest, TheNewestOfManyHardStatesIsFoundBeforeAndAfterARestart) {
  constexpr std::uint64_t kVersions = 100;
  constexpr PartitionId kOther(2);
  auto store = open(true);
  for (std::uint64_t commit = 1; commit <= kVersions; ++commit) {
    const HardState state{Term(1), NodeId(), Index(commit)};
    ASSERT_TRUE(write(*store, {PutHardState{kOther, state}, PutHardState{kOne, state}}));
  }
  for (int starts = 0; starts < 3; ++starts) {
    EXPECT_THAT(store->partitions().value(), ::testing::ElementsAre(kOne, kOther));
    EXPECT_EQ(store->hard_state(kOne).value().commit, Index(kVersions));
    store.reset();
    store = open();
  }
}

TEST_F(RocksTest, AMissingDatabaseIsAnErrorUnlessItIsToBeMade) {
  const auto error = refusal();
  EXPECT_EQ(error.code, ErrorCode::kIo);
  EXPECT_THAT(error.detail, HasSubstr("there is no database in " + path_));
  EXPECT_FALSE(fs::exists(path_)) << "a refusal leaves nothing behind";
  EXPECT_TRUE(open(true));
  EXPECT_TRUE(open(false));
  EXPECT_TRUE(open(true));
}

TEST_F(RocksTest, AFormatFromTheFutureIsRefusedAndLeftAlone) {
  open(true).reset();
  use_bare(path_, kThese, rocksdb::Env::Default(), [](rocksdb::DB& db, const Handles& handles) {
    EXPECT_TRUE(db.Put({}, handles[2], "f", "9").ok());
  });
  const auto log = newest_log(path_);
  const auto before = read_file(log);
  const auto error = refusal();
  EXPECT_EQ(error.code, ErrorCode::kFormat);
  EXPECT_THAT(error.detail, HasSubstr("has format 9; this program knows 8"));
  EXPECT_EQ(read_file(log), before);
}

TEST_F(RocksTest, OnlyAWriteRaisesTheFormatAndReopeningKeepsIt) {
  open(true).reset();
  EXPECT_EQ(format_of(path_), "4");
  fs::remove_all(path_);
  append(*open(true), 3);
  ASSERT_TRUE(write(*open(), {AppendLog{kOne, {entry(4, 1, "new")}}, RaiseFormat{}}, true));
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(open()->log(kOne).value().last, Index(4));
  }
  EXPECT_EQ(format_of(path_), "8");
}

// Its logs may look like damage to this program.
TEST_F(RocksTest, AFormatFromTheFutureIsKnownByItsMarkWhateverItsFilesLookLike) {
  append(*open(true), 20);
  EXPECT_EQ(read_file(path_ + "/FORMAT"), "4\n");
  write_file(path_ + "/FORMAT", "9\n");
  const auto log = newest_log(path_);
  const auto later = read_file(log) + "records that only format 9 can read";
  write_file(log, later);
  const auto error = refusal();
  EXPECT_EQ(error.code, ErrorCode::kFormat);
  EXPECT_THAT(error.detail, HasSubstr("has format 9; this program knows 8"));
  EXPECT_EQ(read_file(log), later);
  write_file(path_ + "/FORMAT", "");
  EXPECT_EQ(refusal().code, ErrorCode::kCorrupt);
  EXPECT_EQ(read_file(log), later);
}

TEST_F(RocksTest, AnUnknownColumnFamilyIsAFormatFromTheFuture) {
  open(true).reset();
  auto families = kThese;
  families.push_back("versions");
  use_bare(path_, families, rocksdb::Env::Default(), [](rocksdb::DB&, const Handles&) {});
  const auto error = refusal();
  EXPECT_EQ(error.code, ErrorCode::kFormat);
  EXPECT_THAT(error.detail, HasSubstr("'versions'"));
}

TEST_F(RocksTest, TwoStoresCantShareADatabase) {
  const auto first = open(true);
  const auto error = refusal();
  EXPECT_EQ(error.code, ErrorCode::kLocked);
  EXPECT_THAT(error.detail, HasSubstr("another process is using the database in " + path_));
  append(*first, 1);
}

TEST_F(RocksTest, AnotherProcessHoldsTheDatabase) {
  open(true).reset();
  int ready[2];
  ASSERT_EQ(pipe(ready), 0);
  const auto child = fork();
  if (child == 0) {
    struct flock lock {};
    lock.l_type = F_WRLCK;
    const int file = ::open((path_ + "/LOCK").c_str(), O_RDWR);
    if (file >= 0 && fcntl(file, F_SETLK, &lock) == 0 && ::write(ready[1], "", 1) == 1) {
      pause();
    }
    _exit(1);
  }
  char byte;
  ASSERT_EQ(::read(ready[0], &byte, 1), 1);
  const auto error = refusal();
  EXPECT_EQ(error.code, ErrorCode::kLocked);
  EXPECT_THAT(error.detail, HasSubstr("another process is using the database"));
  kill(child, SIGKILL);
  waitpid(child, nullptr, 0);
  EXPECT_TRUE(open());
}

TEST_F(RocksTest, ATornLastRecordIsCutOff) {
  for (std::size_t lost = 2; lost < 130; lost += 43) {  // the last byte is a zero
    for (const bool zeros : {false, true}) {
      fs::remove_all(path_);
      append(*open(true), 20);
      const auto log = newest_log(path_);
      const auto whole = read_file(log);
      write_file(log, whole.substr(0, whole.size() - lost) + Bytes(zeros ? lost + 50'000 : 0, 0));
      notices_.clear();
      auto store = open();
      ASSERT_EQ(extent(*store, kOne), "0/0..19") << lost;
      EXPECT_THAT(notices_, HasSubstr("truncated an incomplete write"));
      const auto copy = read_file(fs::path(log).replace_extension("torn"));
      EXPECT_EQ(read_file(log) + copy, whole.substr(0, whole.size() - lost));
      append(*store, 1);
      store.reset();
      EXPECT_EQ(extent(*open(), kOne), "0/0..20");
    }
  }
}

// A copy of the folder while the store is open is what kill -9 would leave.
TEST_F(RocksTest, SyncsChangeNoFileSizeAndAKilledProcessLeavesZeros) {
  auto store = open(true);
  append(*store, 1);
  const auto log = newest_log(path_);
  const auto size = fs::file_size(log);
  append(*store, 300);
  EXPECT_EQ(fs::file_size(log), size);
  EXPECT_LT(used_bytes(log), size);
  append(*store, 2000);
  EXPECT_GT(fs::file_size(log), size) << "the room must be used up once";
  ASSERT_TRUE(write(
      *store, {ChangeRows{kOne, kFirst, RowChanges().put("key", Bytes(1'000'000, '\0'))}}, true));
  ASSERT_TRUE(write(*store, {ChangeRows{kOne, kFirst, RowChanges().put("zeros", Bytes(100, '\0'))}},
                    false));
  const auto killed = folder_.path() + "/killed";
  fs::copy(path_, killed);
  store.reset();
  EXPECT_EQ(fs::file_size(log), used_bytes(log)) << "closing cuts the zeros off";
  for (const auto& path : {killed, path_}) {
    path_ = path;
    store = open();
    EXPECT_EQ(notices_, "");
    EXPECT_EQ(extent(*store, kOne), "0/0..2301");
    EXPECT_EQ(rows(*store, kOne, kFirst),
              "key=" + Bytes(1'000'000, '\0') + " zeros=" + Bytes(100, '\0'));
  }
}

TEST_F(RocksTest, AFlippedByteInTheLastRecordIsATornTail) {
  for (std::size_t back = 1; back < 130; back += 25) {
    fs::remove_all(path_);
    append(*open(true), 20);
    const auto log = newest_log(path_);
    auto bytes = read_file(log);
    bytes[bytes.size() - back] = static_cast<char>(bytes[bytes.size() - back] ^ 0x10);
    write_file(log, bytes);
    EXPECT_EQ(extent(*open(), kOne), "0/0..19") << back;
    EXPECT_THAT(notices_, HasSubstr("truncated an incomplete write"));
  }
}

// The same flip with synced records behind it is damage, wherever it hits: head, length, type or
// bytes. RocksDB drops the records behind in silence when a length in the last block points past
// the end.
TEST_F(RocksTest, AFlippedByteBeforeSyncedRecordsIsRefusedAndNothingIsChanged) {
  append(*open(true), 20);
  const auto log = newest_log(path_);
  const auto whole = read_file(log);
  const auto last_record = whole.size() - 190;
  for (std::size_t at = 0; at < last_record; at += 19) {
    for (const int flip : {0x01, 0x80}) {
      auto bytes = whole + Bytes(flip == 1 ? 0 : 5000, 0);
      bytes[at] = static_cast<char>(bytes[at] ^ flip);
      write_file(log, bytes);
      const auto error = refusal();
      ASSERT_EQ(error.code, ErrorCode::kCorrupt) << at << " of " << whole.size();
      ASSERT_THAT(error.detail, HasSubstr(log.string()));
      ASSERT_EQ(read_file(log), bytes);
    }
  }
  write_file(log, whole);
  EXPECT_EQ(extent(*open(), kOne), "0/0..20");
}

// As if its sectors had never been written over the zeros.
TEST_F(RocksTest, ASyncedRecordOfZerosIsRefusedUnlessItIsTheLast) {
  auto store = open(true);
  const auto log = newest_log(path_);
  std::vector<std::size_t> ends;
  for (int i = 0; i < 3; ++i) {
    append(*store, 1);
    ends.push_back(used_bytes(log));
  }
  const auto whole = read_file(log);
  store.reset();
  for (std::size_t gone = 1; gone < 3; ++gone) {
    auto bytes = whole;
    std::fill(bytes.begin() + static_cast<std::ptrdiff_t>(ends[gone - 1]),
              bytes.begin() + static_cast<std::ptrdiff_t>(ends[gone]), '\0');
    write_file(log, bytes);
    if (gone == 1) {
      EXPECT_EQ(refusal().code, ErrorCode::kCorrupt);
      EXPECT_EQ(read_file(log), bytes);
    } else {
      EXPECT_EQ(extent(*open(), kOne), "0/0..2");
    }
  }
}

TEST_F(RocksTest, ARecordGoneFromBetweenOthersIsRefused) {
  auto store = open(true);
  const auto begin = used_bytes(newest_log(path_));
  append(*store, 20);
  store.reset();
  const auto log = newest_log(path_);
  auto bytes = read_file(log);
  const auto record = (bytes.size() - begin) / 20;
  write_file(log, bytes.erase(begin + 5 * record, record));
  const auto error = refusal();
  EXPECT_EQ(error.code, ErrorCode::kCorrupt);
  EXPECT_THAT(error.detail, HasSubstr("records are missing before"));
}

TEST_F(RocksTest, UnsyncedRecordsBehindATornOneAreCutOffWithIt) {
  auto store = open(true);
  append(*store, 10);
  const auto synced = used_bytes(newest_log(path_));
  for (std::uint64_t index = 11; index <= 13; ++index) {
    ASSERT_TRUE(write(*store, {AppendLog{kOne, entries(index, index, 1)}}, false));
  }
  store.reset();
  const auto log = newest_log(path_);
  auto bytes = read_file(log);
  bytes[synced + 20] = static_cast<char>(bytes[synced + 20] ^ 1);
  write_file(log, bytes);
  EXPECT_EQ(extent(*open(), kOne), "0/0..10");
}

// Whatever single byte of whatever file is flipped: the store refuses to open, or all that was
// synced is there but for the very last record, which can't be told from a torn one.
TEST_F(RocksTest, OneFlippedByteAnywhereLosesNothingInSilence) {
  {
    auto options = options_for(path_, true);
    options.rotate_bytes = 70'000;
    auto store = open_rocks(options).value();
    append(*store, 600);
    ASSERT_TRUE(write(*store, {ChangeRows{kOne, kFirst, RowChanges().put("key", "value")}}, true));
    append(*store, 3);
  }
  const auto kept = folder_.path() + "/kept";
  fs::copy(path_, kept);
  Prng prng(5);
  int refused = 0;
  for (const auto& file : fs::directory_iterator(kept)) {
    const auto whole = read_file(file.path());
    const auto tries = std::min<std::size_t>(whole.size(), 12);
    for (std::size_t i = 0; i < tries; ++i) {
      fs::remove_all(path_);
      fs::copy(kept, path_);
      auto bytes = whole;
      const auto at = i == 0 ? bytes.size() - 1 : prng.below(bytes.size());
      bytes[at] = static_cast<char>(bytes[at] ^ (1u << prng.below(8)));
      write_file(fs::path(path_) / file.path().filename(), bytes);
      SCOPED_TRACE(fmt::format("{} byte {} of {}", file.path().string(), at, bytes.size()));
      const auto store = open_rocks(options_for(path_, false));
      if (!store) {
        ++refused;
        EXPECT_THAT(store.error().code,
                    ::testing::AnyOf(ErrorCode::kCorrupt, ErrorCode::kIo, ErrorCode::kFormat));
        const auto again = open_rocks(options_for(path_, false));
        EXPECT_FALSE(again) << "refused once, accepted later: " << to_string(store.error());
        continue;
      }
      EXPECT_THAT(extent(**store, kOne), ::testing::AnyOf("0/0..603", "0/0..602"));
      EXPECT_EQ(show((*store)->read_log(kOne, Index(1), Index(2), SIZE_MAX)), "1:1 2:1");
      EXPECT_EQ(rows(**store, kOne, kFirst), "key=value");
    }
  }
  EXPECT_GT(refused, 20);
}

// The rest: a file system that fails.
class FailingDisk : public ::testing::Test {
 protected:
  void SetUp() override {
    options_ = options_for(disk_->disk() + "/db", true);
    options_.environment = &environment_;
    options_.reserve_bytes = 1'000'000;
    store_ = open_rocks(options_).value();
    ASSERT_TRUE(write(
        *store_,
        {ChangeRows{kOne, kFirst, RowChanges().put("k", "1")}, AppendLog{kOne, entries(1, 3, 1)}},
        true));
  }
  std::uintmax_t log_bytes() const {
    std::uintmax_t sum = 0;
    for (const auto& file : fs::directory_iterator(options_.path)) {
      sum += file.path().extension() == ".log" ? fs::file_size(file) : 0;
    }
    return sum;
  }

  TemporaryFolder folder_;
  std::shared_ptr<ForgetfulFileSystem> disk_ =
      std::make_shared<ForgetfulFileSystem>(folder_.path());
  ForgetfulEnvironment environment_{disk_};
  RocksOptions options_;
  std::unique_ptr<Store> store_;
};

TEST_F(FailingDisk, AFailedSyncStopsAllFurtherWrites) {
  disk_->fail_syncs(true);
  const auto failed = write(*store_, {AppendLog{kOne, entries(4, 4, 1)}}, true);
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error().code, ErrorCode::kIo);
  EXPECT_THAT(failed.error().detail, HasSubstr("syncing fails"));
  disk_->fail_syncs(false);
  const auto later = write(*store_, {PutHardState{kOne, {Term(9), {}, {}}}}, false);
  ASSERT_FALSE(later);
  EXPECT_EQ(to_string(later.error()), to_string(failed.error()));
  EXPECT_EQ(rows(*store_, kOne, kFirst), "k=1") << "reads go on";
}

TEST_F(FailingDisk, AFailedSyncOfACheckpointIsAnErrorAndChangesNothing) {
  ASSERT_TRUE(ingest(*store_, {PutPartition{kOne, "old"}}).value());
  disk_->fail_syncs(true);
  const auto failed = store_->ingest(
      {{{ChangeRows{kOne, kFirst, RowChanges().put("k", "2")}, PutPartition{kOne, "new"}}}});
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error().code, ErrorCode::kIo);
  EXPECT_EQ(rows(*store_, kOne, kFirst), "k=1");
  disk_->fail_syncs(false);
}

TEST_F(FailingDisk, AFailedWriteStopsAllFurtherWrites) {
  disk_->fail_appends(true);
  const auto failed = write(*store_, {AppendLog{kOne, entries(4, 4, 1)}}, false);
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error().code, ErrorCode::kIo);
  disk_->fail_appends(false);
  EXPECT_FALSE(write(*store_, {AppendLog{kOne, entries(4, 4, 1)}}, false));
  store_.reset();
  store_ = open_rocks(options_).value();
  EXPECT_EQ(show(store_->read_log(kOne, Index(1), Index(9), SIZE_MAX)), "1:1 2:1 3:1");
}

TEST_F(FailingDisk, AnEmptySyncedBatchSyncsTheWritesBeforeIt) {
  ASSERT_TRUE(write(*store_, {ChangeRows{kOne, kFirst, RowChanges().put("k", "2")}}, false));
  ASSERT_TRUE(write(*store_, {}, true));
  disk_->cut_power_after(0);
  store_.reset();
  Prng prng(1);
  disk_->restore(false, prng);
  store_ = open_rocks(options_).value();
  EXPECT_EQ(rows(*store_, kOne, kFirst), "k=2");
}

TEST_F(FailingDisk, WhatFindsNoRoomIsRefusedWhole) {
  disk_->set_free_bytes(900'000);
  for (int i = 0; i < 100; ++i) {  // sooner or later it looks
    if (!write(*store_, {ChangeRows{kOne, kFirst, RowChanges().put("k", "2")}}, false)) {
      break;
    }
  }
  const Batch adds{
      {ChangeRows{kOne, kFirst, RowChanges().put("k", "3")}, AppendLog{kOne, entries(4, 4, 1)}},
      true};
  const Batch state{{PutHardState{kOne, {Term(5), {}, {}}}}, true};
  const auto refused = store_->write({&state, &adds});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kDiskFull);
  EXPECT_EQ(rows(*store_, kOne, kFirst), "k=2");
  EXPECT_EQ(extent(*store_, kOne), "0/0..3");
  EXPECT_EQ(store_->hard_state(kOne).value(), HardState{}) << "merged with what was refused";
  disk_->set_free_bytes(10'000'000);
  EXPECT_TRUE(store_->write({&state, &adds}));
  EXPECT_EQ(extent(*store_, kOne), "0/0..4");
}

TEST_F(FailingDisk, SaysWhenSpaceIsLow) {
  options_.low_bytes = 5'000'000;
  store_.reset();
  store_ = open_rocks(options_).value();
  EXPECT_FALSE(store_->space().low);
  disk_->set_free_bytes(4'000'000);
  for (int i = 0; i < 100 && !store_->space().low; ++i) {  // it looks now and then
    ASSERT_TRUE(write(*store_, {ChangeRows{kOne, kFirst, RowChanges().put("k", "2")}}, false))
        << "above the reserve";
  }
  EXPECT_TRUE(store_->space().low);
  disk_->set_free_bytes(6'000'000);
  EXPECT_FALSE(store_->space().low);
}

TEST_F(FailingDisk, AWriteLargerThanTheRoomIsRefused) {
  disk_->set_free_bytes(2'100'000);
  const auto refused = write(
      *store_, {ChangeRows{kOne, kFirst, RowChanges().put("big", Bytes(1'200'000, 'x'))}}, false);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kDiskFull);
  EXPECT_TRUE(write(*store_, {ChangeRows{kOne, kFirst, RowChanges().put("small", "x")}}, false));
}

// A start moves old entries, too.
TEST_F(FailingDisk, AStartThatMovesEntriesMayBeCutShort) {
  Prng prng(3);
  bool done = false;
  int cuts = 0;
  for (std::uint64_t changes = 0; !done; changes += test_size(7, 3)) {
    SCOPED_TRACE(changes);
    options_.path = fmt::format("{}/moved{}", disk_->disk(), changes);
    options_.create = true;
    options_.rotate_bytes = 100'000;
    auto store = open_rocks(options_).value();
    for (std::uint64_t index = 1; index <= 300; ++index) {
      ASSERT_TRUE(write(*store,
                        {AppendLog{kOne, {entry(index, 1, Bytes(1000, 'e'))}},
                         AppendLog{PartitionId(2), {entry(index, 2)}}},
                        index % 50 == 0));
    }
    ASSERT_TRUE(write(*store, {CompactLog{kOne, Index(300), Term(1)}}, true));
    store = nullptr;
    options_.rotate_bytes = 10'000;
    const auto expect_all = [&] {
      auto opened = open_rocks(options_);
      ASSERT_TRUE(opened) << to_string(opened.error());
      EXPECT_EQ(extent(**opened, kOne), "299/1..300");
      EXPECT_EQ(extent(**opened, PartitionId(2)), "0/0..300");
      const auto found = (*opened)->read_log(PartitionId(2), Index(1), Index(300), SIZE_MAX);
      EXPECT_EQ(found.value().size(), 300u);
    };
    disk_->cut_power_after(changes);
    expect_all();
    done = disk_->power();
    cuts += done ? 0 : 1;
    disk_->restore(cuts % 2 == 0, prng);
    expect_all();
  }
  EXPECT_GT(cuts, 7);
}

// As on a follower that receives a snapshot. Its log also changes while the entries are moved.
TEST_F(FailingDisk, AnIdleLogIsMovedWithoutRevivingRemovedEntries) {
  constexpr PartitionId kIdle(2);
  store_.reset();
  options_.rotate_bytes = 50'000;
  store_ = open_rocks(options_).value();
  std::uint64_t last = 0;
  while (last < 600) {
    ASSERT_TRUE(write(*store_, {AppendLog{kIdle, {entry(++last, 1, Bytes(20, 'e'))}}}, false));
  }
  const auto expect_log = [&] {
    const auto found = store_->read_log(kIdle, Index(1), Index(600), SIZE_MAX).value();
    ASSERT_EQ(found.size(), last);
    ASSERT_EQ(found.back().term, Term(2));
  };
  Prng prng(9);
  while (--last > 100 && !HasFailure()) {  // 2.5 MB in all
    ASSERT_TRUE(write(*store_,
                      {TruncateLog{kIdle, Index(last)}, AppendLog{kIdle, {entry(last, 2)}},
                       ChangeRows{kOne, kFirst, RowChanges().put("k", Bytes(5000, 'v'))}},
                      true));
    if (last % 97 == 0) {
      disk_->cut_power_after(0);
      store_.reset();
      disk_->restore(false, prng);
      store_ = open_rocks(options_).value();
    }
    expect_log();
  }
  EXPECT_LE(log_bytes(), 1'500'000u);
}

// Each life ends by a kill before it has written enough for a rotation.
TEST_F(FailingDisk, LogsStayShortHoweverOftenItStartsAgain) {
  options_.rotate_bytes = 100'000;
  Prng prng(5);
  std::uint64_t index = 3;
  for (int life = 0; life < 40; ++life) {  // 2.4 MB in all
    disk_->cut_power_after(0);
    store_.reset();
    disk_->restore(false, prng);
    store_ = open_rocks(options_).value();
    ASSERT_EQ(store_->log(kOne).value().last, Index(index));
    for (int i = 0; i < 60; ++i) {
      ASSERT_TRUE(write(*store_, {AppendLog{kOne, {entry(++index, 1, Bytes(1000, 'e'))}}}, true));
    }
    ASSERT_TRUE(write(*store_, {CompactLog{kOne, Index(index), Term(1)}}, true));
  }
  for (int i = 0; i < 300 && log_bytes() > 8 * options_.rotate_bytes; ++i) {  // flushes take time
    ASSERT_TRUE(write(*store_, {PutRecord{"boot", "1"}}, true));
  }
  EXPECT_LE(log_bytes(), 8 * options_.rotate_bytes);
}

TEST_F(FailingDisk, WhenSpaceIsLowLogsThatNobodyNeedsGo) {
  store_.reset();
  options_.low_bytes = 5'000'000;
  options_.rotate_bytes = 100'000;
  store_ = open_rocks(options_).value();
  for (std::uint64_t index = 4; index <= 400; ++index) {
    ASSERT_TRUE(write(*store_, {AppendLog{kOne, {entry(index, 1, Bytes(1000, 'e'))}}}, false));
  }
  ASSERT_TRUE(write(*store_, {CompactLog{kOne, Index(400), Term(1)}}, true));
  EXPECT_FALSE(store_->space().low);
  EXPECT_GT(log_bytes(), 300'000u);
  disk_->set_free_bytes(2'000'000);
  for (int i = 0; i < 1000 && log_bytes() > 200'000; ++i) {  // flushes have their own time
    ASSERT_TRUE(write(*store_, {ChangeRows{kOne, kFirst, RowChanges().put("k", "2")}}, true));
    EXPECT_TRUE(store_->space().low || i < 100);
  }
  EXPECT_LE(log_bytes(), 200'000u);
  EXPECT_EQ(show(store_->read_log(kOne, Index(400), Index(400), 0)), "400:1");
}

// Whenever it ends, the next start does it anew.
// RocksDB reads the cursor's snapshot again when it enters a compacted table with a range deletion.
TEST_F(RocksTest, ACursorReadsACompactedTableWithARangeDeletion) {
  open(true);
  const auto prefix = rocks_keys::row_prefix(kOne, kFirst);
  use_bare(path_, kThese, rocksdb::Env::Default(), [&](rocksdb::DB& db, const Handles& handles) {
    for (const auto* key : {"a", "b", "c"}) {
      ASSERT_TRUE(db.Put({}, handles[3], prefix + key, "v").ok());
    }
    const rocksdb::ManagedSnapshot keeps_the_deletion(&db);
    ASSERT_TRUE(db.DeleteRange({}, handles[3], prefix + "b", prefix + "c").ok());
    ASSERT_TRUE(db.CompactRange({}, handles[3], nullptr, nullptr).ok());
  });
  const auto store = open();
  Bytes keys;
  for (const auto cursor = store->rows(kOne, kFirst); cursor->valid(); cursor->next()) {
    keys += cursor->key();
  }
  EXPECT_EQ(keys, "ac");
}

TEST_F(RocksTest, PeekingReadsRecordsAndStartsNoLog) {
  ASSERT_TRUE(write(*open(true), {PutRecord{"name", "value"}}, true));
  const auto log = newest_log(path_);
  auto options = options_for(path_, true);
  options.peeks = true;
  EXPECT_EQ(open_rocks(options).value()->record("name").value(), "value");
  EXPECT_EQ(newest_log(path_), log);
  const auto owner = open();
  EXPECT_EQ(error_of_open(options).code, ErrorCode::kLocked);
}

TEST_F(RocksTest, CountsTheProgressOfAStart) {
  {
    const auto store = open(true);
    ASSERT_TRUE(write(*store, {PrepareIngest{kOne}}, true));
    Checkpoint checkpoint;
    checkpoint.batch.operations = {
        ChangeRows{kOne, kFirst, RowChanges().put("a", Bytes(100'000, 'v')).put("b", "v")},
        PutPartition{kOne, "record"}};
    ASSERT_TRUE(store->ingest(checkpoint).value());
  }
  const auto options = options_for(path_, false);
  const auto& progress = *options.progress;
  const auto store = open_rocks(options).value();
  EXPECT_GT(progress.table_bytes.load(), 0U);
  EXPECT_EQ(progress.verified_bytes.load(), progress.table_bytes.load());
  EXPECT_TRUE(store->all_rows(kOne, kFirst)->valid());
  EXPECT_EQ(progress.records.load(), 2U);
  EXPECT_GT(progress.read_bytes.load(), 0U);
}

}  // namespace
}  // namespace kvorum::store::testing
