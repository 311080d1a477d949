// Room on the disk: what the store may still write, and what merges do about it.
#include <rocksdb/experimental.h>

#include <algorithm>
#include <bit>
#include <utility>

#include "base/parse.h"
#include "store/rocks_store.h"

namespace kvorum::store {
namespace {

// A write leaves so much, of what is free and what is held: its write-ahead log and the next one's
// beginning come on top of it.
constexpr std::uint64_t kLeastRoom = std::uint64_t{1} << 20;
// Deleted files may hold about this much for a while. With less to spare they are freed at once.
constexpr std::uint64_t kShrinkingBytes = std::uint64_t{1} << 30;
// Space is low until this part of the bound is free beyond it.
constexpr std::uint64_t kMorePart = 8;
// Tables that flushes made, before they are merged, once space gets scarce: garbage then goes
// before it takes all, and the next merge has less to read.
constexpr int kMergedWhenScarce = 2;
// Other programs change the free space, too.
constexpr std::chrono::milliseconds kSpaceLifetime(500);

// RocksDB deletes the inputs of a merge when it ends. If another thread refers to them at that
// moment, they stay until the next flush or merge, which a full disk may never have.
void delete_obsolete_tables(rocksdb::DB& db) {
  if (db.DisableFileDeletions().ok()) {
    db.EnableFileDeletions().PermitUncheckedError();  // scans the directory
  }
}

}  // namespace

// At a start, before anything is written.
void RocksStore::hold_room() {
  disk_->hold(options_.held_bytes);
  const bool known = file_system_->GetFreeSpace(options_.path, {}, &room_, nullptr).ok();
  if (known && room_ + disk_->held() < 2 * kLeastRoom && options_.notice) {
    options_.notice(
        fmt::format("the disk of {} is full: startup is waiting for {} bytes of free space",
                    options_.path, 2 * kLeastRoom));
  }
}

void RocksStore::look_at_space() {
  if (!file_system_->GetFreeSpace(options_.path, {}, &room_, nullptr).ok()) {
    room_ = kEndlessBytes;  // a file system that can't tell: writes find out
  }
  looked_at_ = std::chrono::steady_clock::now();
  writes_since_room_ = 0;
  since_room_ = 0;
  const auto merge = merge_bytes();
  needed_room_ = std::max(options_.low_bytes, options_.reserve_bytes + merge);
  steer_merges(merge);
  set_pace();
  if (disk_->held() < options_.held_bytes && room_ > 2 * needed_room_ + options_.held_bytes) {
    disk_->hold(options_.held_bytes);
  }
}

// The most that the next merge of new tables writes before it can remove anything. Zero if there
// is room for all rows once more.
std::uint64_t RocksStore::merge_bytes() const {
  std::uint64_t all = 0;
  db_->GetIntProperty(families_[kData], rocksdb::DB::Properties::kLiveSstFilesSize, &all);
  if (room_ > 2 * (all + options_.low_bytes + options_.reserve_bytes)) {
    return 0;
  }
  rocksdb::ColumnFamilyMetaData tables;
  db_->GetColumnFamilyMetaData(families_[kData], &tables);
  return tables.levels[0].size + tables.levels[1].size;
}

// RocksDB begins a merge if what it reads fits beside all tables and this buffer below
// kEndlessBytes: so the buffer is all but the room that there is.
void RocksStore::steer_merges(std::uint64_t next) {
  if (disk_->merge_stopped()) {
    merges_may_shrink_ = false;  // tried in vain
  }
  const auto beside = room_ > options_.reserve_bytes ? room_ - options_.reserve_bytes : 0;
  const auto all = merges_->GetTotalSize();
  const auto fits = merges_may_shrink_ ? kEndlessBytes : std::min(beside, kEndlessBytes);
  merges_->SetCompactionBufferSize(kEndlessBytes - std::min(kEndlessBytes, all + fits));

  const auto files = low_                       ? 1
                     : next > 0 && is_scarce(0) ? kMergedWhenScarce
                                                : merged_files_usually();
  if (files != merged_files_) {
    const auto status = db_->SetOptions(
        families_[kData], {{"level0_file_num_compaction_trigger", std::to_string(files)},
                           {"level0_slowdown_writes_trigger",
                            std::to_string(merged_files_usually() + kExcessFiles)}});
    if (status.ok()) {
      merged_files_ = files;
    }
  }
}

int RocksStore::merged_files_usually() const {
  const auto partitions =
      std::bit_floor(std::clamp<std::size_t>(ingesters_.size(), 1, kMaxMergedFiles));
  return std::min(kMaxMergedFiles,
                  static_cast<int>(partitions) * (finds_rows_ ? kFindingFiles : kMergedFiles));
}

void RocksStore::set_pace() {
  std::string text;
  db_->GetProperty(families_[kData], rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &text);
  const auto excess = std::max(parse_number<int>(text).value_or(0) - merged_files_usually(), 0);
  // Compactions speed up in steps, and no longer sleep well before RocksDB would slow writes down.
  constexpr int kFilesPerStep = kExcessFiles / (TablePacer::kUsualSleep + 2);
  pacer_.set_sleep(TablePacer::Work::kCompaction,
                   low_ ? 0 : TablePacer::kUsualSleep - excess / kFilesPerStep);
  pacer_.set_sleep(TablePacer::Work::kDeletion, low_ || is_scarce(kShrinkingBytes) ? 0 : 1);
  const bool flush_is_late = since_rotate_ >= options_.rotate_bytes + options_.rotate_bytes / 2;
  pacer_.set_sleep(TablePacer::Work::kFlush, low_ || flush_is_late ? 0 : TablePacer::kUsualSleep);
}

Result<void> RocksStore::check_room(std::size_t bytes) {
  const auto fits = [this, bytes] {
    return room_ + disk_->held() >= since_room_ + bytes + kLeastRoom;
  };
  if (writes_since_room_ >= kRoomWrites || since_room_ + bytes > kRoomBytes || !fits()) {
    look_at_space();
  }
  const bool large = bytes > kRoomBytes && is_scarce(bytes);
  if (!fits() || (large && !disk_->take(bytes))) {
    return fail(ErrorCode::kDiskFull, "{}: {} bytes are free", options_.path, room_);
  }
  ++writes_since_room_;
  since_room_ += bytes;
  return {};
}

// Between two looks at the file system it trusts the last one less what was written since.
Space RocksStore::space() {
  if (ingester_.wants_rotation() && !failed_ && !is_flushing()) {  // no further write may come
    static_cast<void>(make_room_in_memory(false));  // an error stays, and is the next write's
  }
  const auto needed = [this] {
    return needed_room_ + (low_ ? needed_room_ / kMorePart : 0) + since_room_;
  };
  if (room_ < needed() || std::chrono::steady_clock::now() - looked_at_ >= kSpaceLifetime) {
    look_at_space();
  }
  const bool was_low = std::exchange(low_, room_ < needed());
  if (!low_) {
    merges_may_shrink_ = false;
    return {};
  }
  merges_may_shrink_ |= !was_low;
  reclaim();
  const auto all = room_ + disk_->held();
  const auto kept = options_.held_bytes / 2 + since_room_ + kLeastRoom;
  return {true, all > kept ? all - kept : 0};
}

std::size_t RocksStore::unmerged_tables() const {
  rocksdb::ColumnFamilyMetaData tables;
  db_->GetColumnFamilyMetaData(families_[kData], &tables);
  return tables.levels[0].files.size();
}

// Nobody may write enough for a rotation while space is low, and logs that are not needed go only
// then. So do rows that were removed: a merge must see that first. The more tables wait for one,
// the longer it waits itself: small tables take room, too.
void RocksStore::reclaim() {
  const bool logs = index_.bytes() > 2 * index_.live() + options_.rotate_bytes;
  const bool quiet = std::exchange(quiet_since_, since_rotate_) == since_rotate_;
  quiet_looks_ = quiet ? quiet_looks_ + 1 : 0;
  if (failed_) {
    return;
  }
  if (logs) {  // those that were flushed; a flush may wait for just their room
    if (!move_old_entries() || !sync_log() || !remove_old_logs()) {
      return;
    }
  }
  if (is_flushing()) {
    return;
  }
  const bool waited = quiet_looks_ > unmerged_tables();
  const bool rows = removed_ && (since_rotate_ > kRoomBytes || waited);
  // Others may have made the room that a merge lacked.
  merges_may_shrink_ |= logs || rows || waited;
  if (logs || rows) {
    static_cast<void>(rotate());  // an error stays, and is the next write's
  } else if (merges_may_shrink_) {
    if (waited) {
      quiet_looks_ = 0;
      delete_obsolete_tables(*db_);
    }
    // Also the levels that no new table makes RocksDB merge.
    rocksdb::experimental::SuggestCompactRange(db_.get(), families_[kData], nullptr, nullptr)
        .PermitUncheckedError();
  }
}

}  // namespace kvorum::store
