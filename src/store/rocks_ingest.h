// Large checkpoints bypass the write-ahead log: each is sorted into a table file, which RocksDB
// then adds to the database in one atomic step.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/env.h>

#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "store/rocks_full_disk.h"
#include "store/rocks_split_values.h"
#include "store/store.h"
#include "store/table_pacer.h"

namespace kvorum::store {

// Before a table is written. After a crash, its name may be a second link to a live table, which
// must not be overwritten.
inline rocksdb::Status remove_table_link(rocksdb::Env& env, const std::string& path) {
  return env.FileExists(path).ok() ? env.DeleteFile(path) : rocksdb::Status::OK();
}

class Ingester {
 public:
  struct Target {
    rocksdb::DB& db;
    rocksdb::ColumnFamilyHandle* family;
    std::uint64_t number;  // counts the partition's ingestions
    SplitValues::Edit& pieces;
    std::function<void()> on_ingested;  // runs before any later write to the partition
  };

  // `path` is where a table is written.
  Ingester(rocksdb::Env& env, FullDiskFileSystem& disk, const TablePacer& pacer, std::string path,
           std::function<bool()> is_flushing)
      : env_(env),
        disk_(disk),
        pacer_(pacer),
        path_(std::move(path)),
        is_flushing_(std::move(is_flushing)) {}

  // On the checkpoint thread. Returns false if the checkpoint must take the write-ahead log.
  Result<bool> ingest(const Checkpoint& checkpoint, const Target& target);

  // The rest is for the writing thread. RocksDB cannot ingest a table whose keys overlap those of a
  // memtable, so that must be rotated first.
  void want_rotation() { rotation_wanted_ = true; }
  bool wants_rotation() const { return rotation_wanted_; }
  void on_rotated() { rotation_wanted_ = false; }
  // Before a write that changes these partitions' data.
  void await(const std::set<PartitionId>& partitions);
  // The ingestions since the last call.
  std::map<PartitionId, std::uint64_t> take_finished();

 private:
  rocksdb::Status write_table(const Checkpoint& checkpoint, const Target& target);
  rocksdb::Status add_table(const Checkpoint& checkpoint, const Target& target);
  void await_flush(const Checkpoint& checkpoint) const;

  rocksdb::Env& env_;
  FullDiskFileSystem& disk_;
  const TablePacer& pacer_;
  const std::string path_;
  const std::function<bool()> is_flushing_;
  std::atomic<bool> rotation_wanted_ = false;

  std::mutex mutex_;  // guards what follows
  std::condition_variable ingested_;
  std::optional<PartitionId> ingesting_;  // whose table RocksDB is adding
  std::map<PartitionId, std::uint64_t> finished_;
};

}  // namespace kvorum::store
