#include "store/rocks_free_space.h"

#include <fmt/format.h>
#include <rocksdb/experimental.h>

#include <algorithm>
#include <string>

#include "base/parse.h"

namespace kvorum::store {
namespace {

// The most writes, and bytes, between two measurements.
constexpr int kUnmeasuredWrites = 64;
constexpr std::size_t kUnmeasuredBytes = std::size_t{1} << 20;
// Larger than any disk (steer_compactions).
constexpr std::uint64_t kEndlessBytes = std::uint64_t{1} << 62;
// A write leaves this much of the free and preallocated space, for the overhead of its write-ahead
// log and the beginning of the next one.
constexpr std::uint64_t kLeastRoom = std::uint64_t{1} << 20;
// Deleted files may hold about this much for a while. With less to spare they are freed at once.
constexpr std::uint64_t kShrinkingBytes = std::uint64_t{1} << 30;
// Space stays low until this fraction more than the threshold is free.
constexpr std::uint64_t kHysteresisDivisor = 8;
// Tables in level 0 that start a compaction once space is scarce. Garbage is then removed before it
// fills the disk, and the next compaction has less to read.
constexpr int kTriggerWhenScarce = 2;
// Less data than this many memtables is compacted quickly anyway.
constexpr std::uint64_t kLeastDeferredRotations = 8;
// Other programs change the free space, too.
constexpr std::chrono::milliseconds kSpaceLifetime(500);

// Before RocksDB 9, the default is to release all holds, also the one that RocksDB takes itself
// after a failed write of the manifest. Later versions have no such parameter.
template <class Database>
rocksdb::Status release_one_deletion_hold(Database& db) {
  if constexpr (requires { db.EnableFileDeletions(false); }) {
    return db.EnableFileDeletions(false);
  } else {
    return db.EnableFileDeletions();
  }
}

}  // namespace

void delete_obsolete_tables(rocksdb::DB& db, const std::function<void()>& change) {
  if (db.DisableFileDeletions().ok()) {
    change();
    release_one_deletion_hold(db).PermitUncheckedError();  // scans the directory
  }
}

rocksdb::ColumnFamilyOptions change_options(
    rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
    const std::unordered_map<std::string, std::string>& changes) {
  db.SetOptions(family, changes).PermitUncheckedError();
  // NOLINTNEXTLINE(cppcoreguidelines-slicing): the options of the whole database are not wanted
  return db.GetOptions(family);
}

void FreeSpace::preallocate() {
  disk_.hold(options_.held_bytes);
  const bool known = disk_.GetFreeSpace(options_.path, {}, &free_, nullptr).ok();
  if (known && free_ + disk_.held() < 2 * kLeastRoom && options_.notice) {
    options_.notice(
        fmt::format("the disk of {} is full: startup is waiting for {} bytes of free space",
                    options_.path, 2 * kLeastRoom));
  }
}

void FreeSpace::configure(rocksdb::DBOptions& options) {
  tables_.reset(rocksdb::NewSstFileManager(options.env));
  tables_->SetMaxAllowedSpaceUsage(kEndlessBytes);
  options.sst_file_manager = tables_;
}

void FreeSpace::attach(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* data) {
  db_ = &db;
  data_ = data;
  compaction_trigger_ = db.GetOptions(data).level0_file_num_compaction_trigger;
}

void FreeSpace::measure() {
  if (!disk_.GetFreeSpace(options_.path, {}, &free_, nullptr).ok()) {
    free_ = kEndlessBytes;  // the file system does not report it, so writes will find out
  }
  merged_bytes_ = disk_.merged_bytes();
  measured_at_ = std::chrono::steady_clock::now();
  writes_left_ = kUnmeasuredWrites;
  written_bytes_ = 0;
  const auto next_bytes = next_compaction_bytes();
  needed_ = std::max(options_.low_bytes, options_.reserve_bytes + next_bytes);
  const auto backlog = backlog_();
  steer_compactions(next_bytes, backlog);
  std::string text;
  db_->GetProperty(data_, rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &text);
  const auto tables = parse_number<int>(text).value_or(0);
  defer_compactions(tables, next_bytes == 0 && !low_ ? backlog.data_bytes : 0);
  set_pace(tables, backlog);
  if (disk_.held() < options_.held_bytes && free_ > 2 * needed_ + options_.held_bytes) {
    disk_.hold(options_.held_bytes);
  }
}

// The most that the next compaction of level 0 writes before it can remove anything. Zero if there
// is room for a second copy of all data.
std::uint64_t FreeSpace::next_compaction_bytes() const {
  std::uint64_t all = 0;
  db_->GetIntProperty(data_, rocksdb::DB::Properties::kLiveSstFilesSize, &all);
  if (free_ > 2 * (all + options_.low_bytes + options_.reserve_bytes)) {
    return 0;
  }
  rocksdb::ColumnFamilyMetaData tables;
  db_->GetColumnFamilyMetaData(data_, &tables);
  return tables.levels[0].size + tables.levels[1].size;
}

// RocksDB starts a compaction if its input, all tables and a buffer fit in kEndlessBytes together.
// The buffer is therefore set to everything but the tables and the free space.
void FreeSpace::steer_compactions(std::uint64_t next_bytes, const Backlog& backlog) {
  if (disk_.merge_stopped()) {
    expects_shrinking_ = false;  // it was tried in vain
  }
  const auto spare = free_ > options_.reserve_bytes ? free_ - options_.reserve_bytes : 0;
  const auto all = tables_->GetTotalSize();
  const bool admits_all = expects_shrinking_ || backlog.compacts_dropped_data;
  const auto fits = admits_all ? kEndlessBytes : std::min(spare, kEndlessBytes);
  tables_->SetCompactionBufferSize(kEndlessBytes - std::min(kEndlessBytes, all + fits));

  const auto trigger = low_                             ? 1
                       : next_bytes > 0 && is_scarce(0) ? kTriggerWhenScarce
                                                        : backlog.usual_tables;
  if (trigger != compaction_trigger_) {
    const auto slowdown = slowdown_tables(backlog.usual_tables);
    const auto applied =
        change_options(*db_, data_,
                       {{"level0_file_num_compaction_trigger", std::to_string(trigger)},
                        {"level0_slowdown_writes_trigger", std::to_string(slowdown)}});
    compaction_trigger_ = applied.level0_file_num_compaction_trigger;
  }
}

// Tables that are hardly larger than their data are not worth rewriting. Deferring begins only once
// all levels are within their limits, or the deeper ones would never get their turn.
void FreeSpace::defer_compactions(int tables, std::uint64_t data_bytes) {
  using Properties = rocksdb::DB::Properties;
  const auto property = [this](const std::string& name) {
    std::uint64_t value = 0;
    db_->GetIntProperty(data_, name, &value);
    return value;
  };
  const bool defers = tables < options_.deferred_tables &&
                      data_bytes >= kLeastDeferredRotations * options_.rotate_bytes &&
                      property(Properties::kLiveSstFilesSize) <= data_bytes + data_bytes / 4 &&
                      (defers_ || (property(Properties::kCompactionPending) == 0 &&
                                   property(Properties::kNumRunningCompactions) == 0));
  deferred_tables_ = defers_ ? tables : std::min(deferred_tables_, tables);
  if (defers != defers_) {
    defers_ = change_options(*db_, data_, {{"disable_auto_compactions", defers ? "true" : "false"}})
                  .disable_auto_compactions;
  }
}

void FreeSpace::set_pace(int tables, const Backlog& backlog) {
  const auto excess = std::max(tables - std::max(backlog.usual_tables, deferred_tables_), 0);
  // Compactions speed up in steps, and no longer sleep well before RocksDB would slow writes down.
  constexpr int kFilesPerStep = kExcessFiles / (TablePacer::kUsualSleep + 2);
  pacer_.set_sleep(TablePacer::Work::kCompaction,
                   low_ ? 0 : TablePacer::kUsualSleep - excess / kFilesPerStep);
  pacer_.set_sleep(TablePacer::Work::kDeletion, low_ || is_scarce(kShrinkingBytes) ? 0 : 1);
  const bool flush_is_late =
      backlog.unflushed_bytes >= options_.rotate_bytes + options_.rotate_bytes / 2;
  pacer_.set_sleep(TablePacer::Work::kFlush, low_ || flush_is_late ? 0 : TablePacer::kUsualSleep);
}

// The part of so much space that is not kept for votes.
std::uint64_t FreeSpace::room_in(std::uint64_t bytes) const {
  return bytes - std::min(bytes, options_.held_bytes / 2 + written_bytes_ + kLeastRoom);
}

// Reserves the part of a write that the preallocated space does not cover.
bool FreeSpace::take_beyond_held(std::uint64_t bytes) {
  const auto covered = room_in(disk_.held());
  return bytes <= covered || disk_.take(bytes - covered);
}

Result<void> FreeSpace::admit(std::size_t bytes, bool is_synced) {
  const auto fits = [this, bytes] {
    return free_ + disk_.held() >= written_bytes_ + bytes + kLeastRoom;
  };
  if (writes_left_ == 0 || written_bytes_ + bytes > kUnmeasuredBytes || !fits()) {
    measure();
  }
  const bool large = bytes > kUnmeasuredBytes && is_scarce(bytes);
  if (!fits() || (large && !disk_.take(bytes) && !(is_synced && take_beyond_held(bytes)))) {
    return fail(ErrorCode::kDiskFull, "{}: {} bytes are free", options_.path, free_);
  }
  --writes_left_;
  written_bytes_ += bytes;
  return {};
}

Space FreeSpace::check() {
  const auto needed = [this] {
    return needed_ + (low_ ? needed_ / kHysteresisDivisor : 0) + written_bytes_;
  };
  if (free_ < needed() || std::chrono::steady_clock::now() - measured_at_ >= kSpaceLifetime) {
    measure();
  }
  const bool was_low = std::exchange(low_, free_ < needed());
  if (!low_) {
    expects_shrinking_ = false;
    return {.spare = free_ - needed()};
  }
  expects_shrinking_ |= !was_low;
  const auto unflushed = backlog_().unflushed_bytes;
  const bool is_idle = std::exchange(unflushed_at_check_, unflushed) == unflushed;
  idle_checks_ = is_idle ? idle_checks_ + 1 : 0;
  // A running compaction uses the space that was kept for it, so that space is not missing.
  const auto wanted = needed_ - std::min(needed_, merged_bytes_) + written_bytes_;
  return {true, room_in(free_ + disk_.held()), needed_, wanted - std::min(wanted, free_)};
}

std::size_t FreeSpace::level0_tables() const {
  rocksdb::ColumnFamilyMetaData tables;
  db_->GetColumnFamilyMetaData(data_, &tables);
  return tables.levels[0].files.size();
}

// A compaction sees removed rows only after a flush. The more tables wait for a compaction, the
// longer that flush is postponed, because small tables take space too.
bool FreeSpace::reclaim(bool has_obsolete_logs) {
  const bool has_waited = idle_checks_ > level0_tables();
  const bool rotates =
      has_obsolete_logs ||
      (has_removed_rows_ && (backlog_().unflushed_bytes > kUnmeasuredBytes || has_waited));
  // Other programs may have freed the space that a compaction lacked.
  expects_shrinking_ |= rotates || has_waited;
  if (!rotates && expects_shrinking_) {
    if (has_waited) {
      idle_checks_ = 0;
      delete_obsolete_tables(*db_);
    }
    // This includes the levels that no new table would make RocksDB compact.
    rocksdb::experimental::SuggestCompactRange(db_, data_, nullptr, nullptr).PermitUncheckedError();
  }
  return rotates;
}

}  // namespace kvorum::store
