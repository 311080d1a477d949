// Tracks the disk's free space, and decides from it which writes and compactions may proceed, and
// at what pace. It belongs to the writing thread.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/sst_file_manager.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>

#include "store/rocks_full_disk.h"
#include "store/store.h"
#include "store/table_pacer.h"

namespace kvorum::store {

// With this many tables in level 0 beyond the usual number, RocksDB slows writes down.
inline constexpr int kExcessFiles = 48;

// RocksDB deletes the inputs of a compaction when it ends. If another thread refers to them at that
// moment, they stay until the next flush or compaction, which an idle or full disk may never have.
// Those that `change` makes obsolete are deleted only after it has returned.
void delete_obsolete_tables(rocksdb::DB& db, const std::function<void()>& change = [] {});

// Returns the options that are in effect afterwards. The status of SetOptions() does not show that:
// RocksDB 9 applies a change, and then fails if it cannot write its OPTIONS file.
rocksdb::ColumnFamilyOptions change_options(
    rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
    const std::unordered_map<std::string, std::string>& changes);

class FreeSpace {
 public:
  // The state of the store's background work.
  struct Backlog {
    int usual_tables = 0;  // in level 0, before they are compacted
    std::size_t unflushed_bytes = 0;
    bool compacts_dropped_data = false;
    // Of the live data. 0 if it is unknown, or if lookups need few tables.
    std::uint64_t data_bytes = 0;
  };

  FreeSpace(const RocksOptions& options, FullDiskFileSystem& disk, TablePacer& pacer,
            std::function<Backlog()> backlog)
      : options_(options), disk_(disk), pacer_(pacer), backlog_(std::move(backlog)) {}

  // At startup, in this order. The first precedes any write.
  void preallocate();
  void configure(rocksdb::DBOptions& options);
  void attach(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* data);

  int slowdown_tables(int usual) const {
    return std::max(usual, options_.deferred_tables) + kExcessFiles;
  }

  // Asks the file system, and adjusts compactions to the result.
  void measure();
  // Between two measurements, it trusts the last one less what was written since.
  Space check();
  bool is_low() const { return low_; }  // at the last check
  bool is_scarce(std::uint64_t wanted) const { return free_ < 2 * (needed_ + wanted); }

  // Counts a write, or returns kDiskFull if it does not fit. A large one may use preallocated space
  // only if it is synced, because votes and deletions may then be a part of it.
  Result<void> admit(std::size_t bytes, bool is_synced = false);
  // Counts a write that may use the reserve.
  void on_written(std::size_t bytes) { written_bytes_ += bytes; }
  void on_rows_removed() { has_removed_rows_ = true; }
  void on_rotated() { has_removed_rows_ = false; }

  // While space is low and no flush is running. Returns true if the store must rotate to free
  // space, and otherwise starts the compactions that may free some.
  bool reclaim(bool has_obsolete_logs);

 private:
  std::uint64_t room_in(std::uint64_t bytes) const;
  bool take_beyond_held(std::uint64_t bytes);
  std::uint64_t next_compaction_bytes() const;
  std::size_t level0_tables() const;
  void steer_compactions(std::uint64_t next_bytes, const Backlog& backlog);
  void defer_compactions(int tables, std::uint64_t data_bytes);
  void set_pace(int tables, const Backlog& backlog);

  const RocksOptions& options_;
  FullDiskFileSystem& disk_;
  TablePacer& pacer_;
  const std::function<Backlog()> backlog_;
  std::shared_ptr<rocksdb::SstFileManager> tables_;  // admits compactions
  rocksdb::DB* db_ = nullptr;
  rocksdb::ColumnFamilyHandle* data_ = nullptr;

  // Of the last measurement.
  std::chrono::steady_clock::time_point measured_at_;
  std::uint64_t free_ = 0;
  std::uint64_t needed_ = 0;  // below that, space is low
  std::uint64_t merged_bytes_ = 0;
  // Since then.
  std::size_t written_bytes_ = 0;
  int writes_left_ = 0;  // before the next one

  int compaction_trigger_ = 0;  // as RocksDB has it
  bool defers_ = false;
  int deferred_tables_ = options_.deferred_tables;  // of level 0, which are no reason to hurry
  bool low_ = false;
  bool has_removed_rows_ = false;  // since the last rotation
  // Compactions may start even if their input would not fit, since much of it may be deleted data.
  bool expects_shrinking_ = false;
  std::size_t unflushed_at_check_ = 0;  // the last one at which space was low
  std::size_t idle_checks_ = 0;         // since the last write, while space is low
};

}  // namespace kvorum::store
