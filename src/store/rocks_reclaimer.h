// Frees the disk space of dropped generations and partitions. RocksDB removes the rows under a
// range tombstone only when a compaction happens to reach them, which on an idle node is never.
//
// Its thread finds the dropped rows in the tables themselves, so it also finds those from before a
// restart. It compacts them, and so cannot lose a row that is written meanwhile, or that a cursor
// still reads. Only the tables of generations that a rewrite has replaced are deleted unread.
#pragma once

#include <rocksdb/db.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "base/bytes.h"
#include "store/store.h"

namespace kvorum::store {

class Reclaimer {
 public:
  // Less dropped data than `min_bytes` is left to RocksDB.
  Reclaimer(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* data, std::uint64_t min_bytes,
            std::function<bool()> is_flushing);
  // Ends the database's background work if it has to, so the database must be closed next.
  ~Reclaimer();
  Reclaimer(const Reclaimer&) = delete;
  Reclaimer& operator=(const Reclaimer&) = delete;

  // After a range tombstone was written or ingested. Any thread.
  void on_dropped();
  // The same, before any later write to the partition. `before` precedes the tombstone.
  void on_dropped(const DropGeneration& drop, rocksdb::SequenceNumber before);
  // Before the partition is dropped, after which it may use any generation again.
  void forget(PartitionId partition);

  // For the writing thread, which alone may flush the tombstones.
  bool wants_rotation() const { return rotation_wanted_; }
  void on_rotated() { rotation_wanted_ = false; }
  bool is_compacting() const { return compacting_; }
  // Whether an open cursor delays the deletion of a replaced generation.
  bool is_kept_by_cursor() const { return kept_by_cursor_; }

 private:
  // Has no live rows.
  struct Range {
    Bytes begin;
    Bytes end;
  };
  using Ranges = std::vector<Range>;
  struct Replaced {
    PartitionId partition;
    Range range;
    // The sequence numbers between which the tombstone was written.
    rocksdb::SequenceNumber before = 0;
    rocksdb::SequenceNumber after = 0;
  };

  void work();
  void delete_replaced();
  void delete_tables(const Replaced& replaced);
  bool reclaim(bool is_thorough);
  bool await_flush_and_cursors(rocksdb::SequenceNumber sequence);
  Ranges find_dropped() const;
  std::uint64_t keep_large(Ranges& ranges) const;
  bool has_cursor_before(rocksdb::SequenceNumber sequence) const;
  bool compact_level(int level, const Ranges& ranges);
  // Both return false if the store is closing.
  bool pause(std::chrono::milliseconds time);
  bool await(const std::function<bool()>& is_done);

  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle* const data_;
  const std::uint64_t min_bytes_;
  const std::function<bool()> is_flushing_;
  std::atomic<bool> rotation_wanted_ = false;
  std::atomic<bool> compacting_ = false;
  std::atomic<bool> kept_by_cursor_ = false;

  std::mutex deleting_;  // guards the next one, and is held while its tables are deleted
  std::vector<Replaced> replaced_;

  std::mutex mutex_;  // guards what follows
  std::condition_variable wake_;
  bool has_work_ = true;   // an earlier process may have left some
  bool has_drops_ = true;  // other than those of rewrites
  bool stop_ = false;

  std::thread thread_;
};

}  // namespace kvorum::store
