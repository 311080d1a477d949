// Writes staged records (store.h) straight into table files, which RocksDB then ingests. They pass
// through no write-ahead log, memtable or flush. It belongs to the writing thread.
//
// RocksDB cannot ingest a table that overlaps a memtable without waiting for a flush. So while a
// memtable may have such records, staged ones take the write-ahead log like all others. An open
// table is ingested before any other write to its generation, and before its partition's record
// can name that generation.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/sst_file_writer.h>

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "store/rocks_split_values.h"
#include "store/store.h"

namespace kvorum::store {

class Stager {
 public:
  using Batches = std::vector<const Batch*>;
  using Target = std::pair<PartitionId, Generation>;
  static constexpr std::size_t kMaxOpenTables = 8;

  struct Setup {
    rocksdb::DB& db;
    rocksdb::ColumnFamilyHandle* family;
    const SplitValues& split_values;
    std::string folder;
    std::size_t table_bytes;  // of keys and values, at which a table is ingested
    std::function<bool()> is_flushing;
  };
  // What one write does with its staged records.
  struct Plan {
    std::set<Target> in_tables;
    std::size_t bytes = 0;        // of those
    bool wants_rotation = false;  // the current memtable keeps some out of tables
  };

  // Removes the files that a crash has left.
  explicit Stager(Setup setup);

  Plan plan(const Batches& batches);
  // Precedes the write of the rest of the batches. `sync` makes all earlier writes durable. After
  // NoSpace, the call can be repeated.
  rocksdb::Status write(const Batches& batches, const Plan& plan,
                        const std::function<rocksdb::Status()>& sync);
  void before_rotation();

 private:
  // What a memtable has of a generation. Staged records precede those that are yet to come.
  enum class Overlap : std::uint8_t { kNone, kEarlierRecords, kAny };
  using Overlaps = std::map<Target, Overlap>;

  struct Table {
    std::size_t number = 0;                          // in its file's name
    std::unique_ptr<rocksdb::SstFileWriter> writer;  // null: it is complete
    Bytes last_key;
    std::size_t bytes = 0;
    std::chrono::steady_clock::time_point used_at;
  };

  static Overlaps overlaps_of(const Batches& batches, const std::set<Target>& in_tables);
  static Overlap overlap(const Overlaps& overlaps, Target target);
  void forget_flushed();
  std::string path_of(std::size_t number) const;
  rocksdb::Status append(const ChangeRows& rows);
  rocksdb::Status open(Target target);
  rocksdb::Status ingest(Target target);
  void discard(Target target);

  const Setup setup_;
  std::map<Target, Table> tables_;
  const std::function<rocksdb::Status()>* sync_ = nullptr;  // during write()
  Overlaps in_memtable_;
  Overlaps in_flush_;
  bool is_replay_flushed_ = false;  // the memtables of the start may have anything
};

}  // namespace kvorum::store
