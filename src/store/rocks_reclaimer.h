// Frees the disk space of dropped generations and partitions. RocksDB removes the rows under a
// range tombstone only when a compaction happens to reach them, which on an idle node is never.
//
// It keeps no record of the drops. Its thread finds the dropped rows in the tables themselves, so
// it also finds those from before a restart. It only compacts, and so cannot lose a row that is
// written meanwhile, or that a cursor still reads.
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

  // For the writing thread, which alone may flush the tombstones.
  bool wants_rotation() const { return rotation_wanted_; }
  void on_rotated() { rotation_wanted_ = false; }
  bool is_compacting() const { return compacting_; }

 private:
  // Has no live rows.
  struct Range {
    Bytes begin;
    Bytes end;
  };
  using Ranges = std::vector<Range>;

  void work();
  bool reclaim();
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

  std::mutex mutex_;  // guards what follows
  std::condition_variable wake_;
  bool has_work_ = true;  // an earlier process may have left some
  bool stop_ = false;

  std::thread thread_;
};

}  // namespace kvorum::store
