#include "store/rocks_reclaimer.h"

#include <rocksdb/convenience.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/mutant.h"
#include "store/file_shrinker.h"
#include "store/rocks_free_space.h"
#include "store/rocks_keys.h"

namespace kvorum::store {
namespace {

// Before a search, so that it covers a series of drops. It doubles while compactions fail.
constexpr std::chrono::milliseconds kReclaimDelay = std::chrono::seconds(2);
constexpr std::chrono::milliseconds kMaxReclaimDelay = std::chrono::minutes(2);
constexpr std::chrono::milliseconds kReclaimPoll(100);
// A range below this fraction of the minimum is not worth rewriting its neighbours.
constexpr std::uint64_t kSmallRangeDivisor = 128;
constexpr std::uint64_t kLeftoverDivisor = 8;

// The first key behind the row's generation. A partition's shorter keys stand for themselves.
Bytes after_generation_of(const Bytes& key) {
  return key.size() < rocks_keys::kRowPrefixBytes
             ? key + '\0'
             : rocks_keys::after(key.substr(0, rocks_keys::kRowPrefixBytes));
}

}  // namespace

Reclaimer::Reclaimer(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* data, std::uint64_t min_bytes,
                     std::function<bool()> is_flushing)
    : db_(db),
      data_(data),
      min_bytes_(min_bytes),
      is_flushing_(std::move(is_flushing)),
      thread_([this] { work(); }) {}

Reclaimer::~Reclaimer() {
  {
    const std::lock_guard lock(mutex_);
    stop_ = true;
  }
  wake_.notify_one();
  if (compacting_) {
    rocksdb::CancelAllBackgroundWork(&db_, false);
  }
  thread_.join();
}

void Reclaimer::on_dropped() {
  const std::lock_guard lock(mutex_);
  has_work_ = has_drops_ = true;
  wake_.notify_one();
}

void Reclaimer::on_dropped(const DropGeneration& drop, rocksdb::SequenceNumber before) {
  if (!drop.replaced_by) {
    return on_dropped();
  }
  const std::scoped_lock lock(deleting_, mutex_);
  replaced_.push_back({drop.partition,
                       {rocks_keys::row_prefix(drop.partition, drop.generation),
                        rocks_keys::row_prefix(drop.partition, drop.replaced_by)},
                       before,
                       db_.GetLatestSequenceNumber()});
  has_work_ = true;
  wake_.notify_one();
}

void Reclaimer::forget(PartitionId partition) {
  const std::lock_guard lock(deleting_);
  std::erase_if(replaced_, [&](const Replaced& one) { return one.partition == partition; });
}

bool Reclaimer::pause(std::chrono::milliseconds time) {
  std::unique_lock lock(mutex_);
  return !wake_.wait_for(lock, time, [this] { return stop_; });
}

bool Reclaimer::await(const std::function<bool()>& is_done) {
  while (pause(kReclaimPoll)) {
    if (is_done()) {
      return true;
    }
  }
  return false;
}

void Reclaimer::work() {
  FileShrinker::allow_waiting_on_this_thread();
  for (auto delay = kReclaimDelay; pause(delay);) {
    std::unique_lock lock(mutex_);
    has_work_ = false;
    const bool is_thorough = std::exchange(has_drops_, false);
    lock.unlock();
    delete_replaced();
    const bool is_done = reclaim(is_thorough);
    // FreeSpace learns of the compactions with a delay, so it must also admit their next attempt.
    compacting_ = compacting_ && !is_done;
    delay = is_done ? kReclaimDelay : std::min(2 * delay, kMaxReclaimDelay);
    lock.lock();
    has_drops_ = has_drops_ || (is_thorough && !is_done);
    wake_.wait(lock, [&] { return stop_ || has_work_ || !is_done; });
  }
}

// Afterwards, all writes up to that one are durable and in tables, and no cursor precedes it.
bool Reclaimer::await_flush_and_cursors(rocksdb::SequenceNumber sequence) {
  rotation_wanted_ = !KVORUM_MUTANT(kDeleteBeforeSwitch);
  return await([&] {
    const bool has_cursor = has_cursor_before(sequence) && !KVORUM_MUTANT(kDeleteUnderCursor);
    const std::lock_guard lock(deleting_);
    kept_by_cursor_ = has_cursor && !replaced_.empty();
    return !rotation_wanted_ && !is_flushing_() && !has_cursor;
  });
}

// The deletion of a table is durable at once, and ignores the snapshots of cursors.
void Reclaimer::delete_replaced() {
  std::unique_lock lock(deleting_);
  if (replaced_.empty()) {
    return;
  }
  const auto sequence = replaced_.back().after;
  lock.unlock();
  if (!await_flush_and_cursors(sequence)) {
    return;
  }
  // Freeing their space is slow, and writes may be waiting for the lock.
  delete_obsolete_tables(db_, [&] {
    const std::lock_guard deleting(deleting_);
    while (!replaced_.empty() && replaced_.front().after <= sequence) {
      delete_tables(replaced_.front());
      replaced_.erase(replaced_.begin());
    }
  });
}

// Those that it leaves are compacted later.
void Reclaimer::delete_tables(const Replaced& replaced) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db_.GetLiveFilesMetaData(&tables);
  // A compaction may have moved the tombstone into one of them. Other tables still need it.
  const auto has_tombstone = [&](const rocksdb::LiveFileMetaData& table) {
    return table.smallestkey >= replaced.range.begin && table.largestkey < replaced.range.end &&
           table.largest_seqno > replaced.before;
  };
  if (std::ranges::none_of(tables, has_tombstone)) {
    const rocksdb::Slice begin(replaced.range.begin);
    const rocksdb::Slice end(replaced.range.end);
    rocksdb::DeleteFilesInRange(&db_, data_, &begin, &end, false).PermitUncheckedError();
  }
}

// Moves the tombstones down, level by level, until the rows under them are gone. Returns false if
// it has to be repeated. That also rewrites the live rows beside them, so what rewrites have left
// waits until it is a large part of all tables.
bool Reclaimer::reclaim(bool is_thorough) {
  std::uint64_t all = 0;
  db_.GetIntProperty(data_, rocksdb::DB::Properties::kLiveSstFilesSize, &all);
  auto ranges = all < min_bytes_ ? Ranges() : find_dropped();
  if (keep_large(ranges) < std::max(min_bytes_, is_thorough ? 0 : all / kLeftoverDivisor)) {
    return true;
  }
  // For an older cursor, a compaction would copy the dropped rows instead of removing them.
  if (!await_flush_and_cursors(db_.GetLatestSequenceNumber())) {
    return false;
  }
  compacting_ = true;
  bool is_complete = true;
  for (int level = 0; level < db_.NumberLevels(data_) && !ranges.empty() && pause({}); ++level) {
    is_complete = compact_level(level, ranges) && is_complete;
    keep_large(ranges);
  }
  delete_obsolete_tables(db_);
  return is_complete || ranges.empty();
}

// Takes a few seeks per partition, and returns the gaps between the generations that have live
// rows. Whatever the tables hold in a gap has been dropped.
Reclaimer::Ranges Reclaimer::find_dropped() const {
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> live(db_.NewIterator(read, data_));
  const auto last = rocks_keys::after(Bytes(1, rocks_keys::kRowPrefix));
  Ranges ranges;
  for (Bytes begin(1, rocks_keys::kRowPrefix); begin < last;) {
    live->Seek(begin);
    if (!live->status().ok()) {
      break;
    }
    const auto end = live->Valid() ? live->key().ToString() : last;
    if (begin != end) {
      ranges.push_back({begin, end});
    }
    begin = after_generation_of(end);
  }
  return ranges;
}

// Returns the size of those that it keeps.
std::uint64_t Reclaimer::keep_large(Ranges& ranges) const {
  std::uint64_t total = 0;
  std::erase_if(ranges, [&](const Range& range) {
    const rocksdb::Range keys(range.begin, range.end);
    std::uint64_t bytes = 0;
    db_.GetApproximateSizes(data_, &keys, 1, &bytes).PermitUncheckedError();
    const bool is_small = bytes < min_bytes_ / kSmallRangeDivisor;
    total += is_small ? 0 : bytes;
    return is_small;
  });
  return total;
}

bool Reclaimer::has_cursor_before(rocksdb::SequenceNumber sequence) const {
  std::uint64_t oldest = 0;  // stays 0 without a snapshot
  db_.GetIntProperty(data_, rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest);
  return oldest != 0 && oldest < sequence;
}

// Compacts the level's tables that overlap the ranges. It fails if RocksDB is compacting one of
// them, or if space runs out. CompactRange() would do the same, but may flush on this thread.
bool Reclaimer::compact_level(int level, const Ranges& ranges) {
  rocksdb::ColumnFamilyMetaData tables;
  db_.GetColumnFamilyMetaData(data_, &tables);
  const auto overlaps = [&ranges](const rocksdb::SstFileMetaData& table) {
    const auto next = std::ranges::upper_bound(ranges, table.smallestkey, {}, &Range::end);
    return next != ranges.end() && next->begin <= table.largestkey;
  };
  const auto& files = tables.levels[static_cast<std::size_t>(level)].files;
  // Each group is one compaction: adjacent tables, or all of level 0, where they overlap.
  std::vector<std::vector<std::string>> groups(1);
  const bool takes_all = level == 0 && std::ranges::any_of(files, overlaps);
  for (const auto& table : files) {
    if (takes_all || overlaps(table)) {
      groups.back().push_back(table.name);
    } else if (!groups.back().empty()) {
      groups.emplace_back();
    }
  }
  const bool is_last = level > 0 && std::ranges::all_of(tables.levels, [level](const auto& other) {
                         return other.level <= level || other.files.empty();
                       });
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kDisableCompressionOption;  // that of the column family
  options.output_file_size_limit = db_.GetOptions(data_).target_file_size_base;
  bool is_complete = true;
  for (const auto& group : groups) {
    if (!group.empty() &&
        !db_.CompactFiles(options, data_, group, level + (is_last ? 0 : 1)).ok()) {
      is_complete = false;
    }
  }
  return is_complete;
}

}  // namespace kvorum::store
