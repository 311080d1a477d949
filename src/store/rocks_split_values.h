// Long values are stored in pieces (docs/internals/store.md, Long values). RocksDB never divides a
// value between blocks: a compaction would hold one whole value of each input, and three copies of
// the one that it writes.
#pragma once

#include <rocksdb/db.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"

namespace kvorum::store {

// Knows which rows have pieces, so that a write can delete them without a read. Readers do not
// depend on it. Any thread may use it.
class SplitValues {
 public:
  // A row with a value of exactly this size may continue in pieces.
  static constexpr std::size_t kPieceBytes = std::size_t{512} << 10;

  // What one atomic write does to pieces. It borrows the values.
  class Edit {
   public:
    // By their keys in RocksDB. An empty value is a deletion.
    using Changes = std::map<Bytes, ByteView>;

    explicit Edit(SplitValues& values) : values_(values) {}

    bool is_enabled() const { return values_.is_enabled_; }
    // The rows that follow belong to this generation.
    void select(PartitionId partition, Generation generation);
    // Returns the part of the value that the row itself stores.
    ByteView put(ByteView key, ByteView value) {
      return value.size() < checked_from_ ? value : split(key, value);
    }
    void erase(ByteView key) { put(key, {}); }
    // The write deletes this range of keys.
    void drop(const Bytes& begin, const Bytes& end);

    const Changes& changes() const { return changes_; }
    bool empty() const { return sizes_.empty() && dropped_.empty(); }
    // Once the write has taken effect.
    void commit();
    void clear();

   private:
    ByteView split(ByteView key, ByteView value);

    SplitValues& values_;
    Bytes prefix_;
    std::size_t checked_from_ = SIZE_MAX;  // 0 if some row of the generation has pieces
    Changes changes_;
    std::map<Bytes, Bytes> sizes_;  // the new size records; empty: none
    std::vector<std::pair<Bytes, Bytes>> dropped_;
  };

  // There is no way back: a whole value of kPieceBytes could meet the pieces of an earlier one.
  void enable() { is_enabled_ = true; }
  bool is_enabled() const { return is_enabled_; }
  rocksdb::Status load(rocksdb::Iterator& data);

  // Appends the rest to a value of kPieceBytes that was read from the same snapshot.
  static rocksdb::Status complete(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* data,
                                  const rocksdb::Snapshot* snapshot, ByteView row_key,
                                  Bytes& value);

 private:
  std::atomic<bool> is_enabled_ = false;
  std::mutex mutex_;
  std::map<Bytes, Bytes> sizes_;  // all size records
};

}  // namespace kvorum::store
