// The durable truth of one node: Raft logs, hard states, rows and a few named records, written in
// atomic batches. Two makers, `mem` and `rocks`, one conformance suite (store/conformance.h).
// docs/internals/store.md has the format.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"
#include "model/entry.h"
#include "store/row_changes.h"

namespace kvorum::store {

// Records that fill a generation which is not in use yet are *staged*. They should arrive in the
// order of their keys, and can then bypass the write-ahead log. Until the partition's next
// PutPartition or PrepareIngest is written, a reader or a crash may find any part of them.
enum class Staging : std::uint8_t {
  kNone,
  kFirst,  // it also drops what the generation had before
  kNext,
};

// One atomic write: after a crash all of it is there or none. Operations take effect in order.
struct ChangeRows {
  PartitionId partition;
  Generation generation;
  RowChanges changes;
  Staging staging = Staging::kNone;
};
struct DropGeneration {  // every row of it; cheap, its space is freed in the background
  PartitionId partition;
  Generation generation;
  // If set, a rewrite has replaced it. All generations before this one are dropped, from
  // `generation` on, and none of them is used again until the partition is dropped.
  Generation replaced_by = {};

  Generation last() const { return replaced_by ? Generation(replaced_by.value() - 1) : generation; }
};
struct PutPartition {  // the partition's state record (generation, applied index, ...); beside its
                       // rows, same batch
  PartitionId partition;
  Bytes value;
  // The size of its live data, if known. It is not stored, and tells whether a compaction pays.
  std::uint64_t data_bytes = 0;
};
struct PutHardState {
  PartitionId partition;
  HardState state;
};
struct AppendLog {  // contiguous behind what is there; writing an index that exists replaces it
  PartitionId partition;
  std::vector<Entry> entries;
};
struct TruncateLog {  // drops entries at and after `from`
  PartitionId partition;
  Index from;
};
struct CompactLog {  // drops entries before `first`; the log's base becomes (first - 1,
                     // before_first)
  PartitionId partition;
  Index first;
  Term before_first;
};
struct ResetLog {  // drops the whole log; the base becomes (base, base_term): a snapshot was
                   // installed
  PartitionId partition;
  Index base;
  Term base_term;
};
struct DropPartition {  // its log, hard state, record and rows of all generations
  PartitionId partition;
};
struct PutRecord {  // node-wide: identity, boot count
  Bytes name;
  Bytes value;
};
// From this write on, the store has the newest format, which older programs refuse to open, and
// stores long values in pieces. The write must be synced.
struct RaiseFormat {};
// Must be in a synced write before each Store::ingest().
struct PrepareIngest {
  PartitionId partition;
};

using Operation =
    std::variant<ChangeRows, DropGeneration, PutPartition, PutHardState, AppendLog, TruncateLog,
                 CompactLog, ResetLog, DropPartition, PutRecord, RaiseFormat, PrepareIngest>;

struct Batch {
  std::vector<Operation> operations;
  bool sync =
      false;  // the write returns only once it, and every write before it, survives a power cut

  bool empty() const { return operations.empty(); }
};

// A checkpoint that is too large to go through the log's write. Its atomics may change on any
// thread.
struct Checkpoint {
  // Of one partition: at most one DropGeneration, ChangeRows of another one, and last PutPartition.
  Batch batch;
  // How many checkpoints are urgent. One may be waiting behind this one, so any lifts the limit on
  // its rate.
  std::shared_ptr<const std::atomic<int>> urgent = nullptr;
  // It either takes effect before all writes that are made after this is set, or not at all.
  std::atomic<bool> withdrawn = false;

  bool is_urgent() const { return urgent != nullptr && *urgent > 0; }
};

// What a log holds. first == last + 1 when it is empty.
struct LogExtent {
  Index base;  // entry before the first; 0 for a log from the beginning
  Term base_term;
  Index last;
  Index first() const { return base.next(); }
};

// Rows of one generation in key order, as they stood when the cursor was opened, with the partition
// record of that very moment; later writes don't show. May be used on one thread while the store is
// used on another. A scan can omit records although status() reports nothing, so whoever needs all
// of them compares a digest.
class RowCursor {
 public:
  virtual ~RowCursor() = default;
  virtual const std::optional<Bytes>& partition_record() const = 0;
  virtual bool valid() const = 0;
  virtual ByteView key() const = 0;    // good until next()
  virtual ByteView value() const = 0;  // good until next()
  virtual void next() = 0;
  virtual void seek(ByteView key) = 0;      // to the first row whose key is not below this one
  virtual Result<void> status() const = 0;  // damage met while reading
};

// Of the disk.
struct Space {
  bool low = false;                 // no more is to be taken from clients but what frees some
  std::uint64_t room = UINT64_MAX;  // while it is low: for what a node writes besides its votes
  std::uint64_t needed = 0;         // while it is low: the free space below which it is
  std::uint64_t missing = 0;        // of that
  // While it is not low: what a rewrite may add before it is. Nothing while a cursor keeps the
  // generation that an earlier one has replaced.
  std::uint64_t spare = UINT64_MAX;
};

// Thread: write() from one thread at a time (the disk thread); reads may run beside it on another
// thread. Errors: kIo for a failed write or sync, kCorrupt for damage. After either from write()
// the store refuses every further write with the same error: the caller stops the node (Rebello et
// al., USENIX ATC 2020). kDiskFull is the exception: nothing was written, and later writes may
// succeed.
class Store {
 public:
  virtual ~Store() = default;

  // Merges the batches into one atomic write, in order, synced if any of them asks for it.
  virtual Result<void> write(const std::vector<const Batch*>& batches) = 0;
  // Makes the checkpoint visible and durable, atomically. From one thread at a time, and beside
  // write(), which it does not make wait for its data. False: nothing was changed, because it was
  // withdrawn or cannot be stored this way now; write() can take its batch instead.
  virtual Result<bool> ingest(const Checkpoint& checkpoint) = 0;
  // Same thread as write().
  virtual Space space() = 0;
  // Whoever waits for room on the disk fails from now on: the process ends. Any thread.
  virtual void give_up() {}

  virtual Result<std::optional<Bytes>> record(ByteView name) const = 0;
  // Those that have a log, hard state or partition record.
  virtual Result<std::vector<PartitionId>> partitions() const = 0;
  virtual Result<HardState> hard_state(PartitionId partition) const = 0;  // zeros if none
  virtual Result<LogExtent> log(PartitionId partition) const = 0;
  // Entries from `from`, through `to` at most, as many as fit in max_bytes but at least one. Empty
  // if `from` is outside the log. kCorrupt if an entry's checksum fails or one is missing in
  // between. What a write takes away meanwhile is missing at the end.
  virtual Result<std::vector<Entry>> read_log(PartitionId partition, Index from, Index to,
                                              std::size_t max_bytes) const = 0;
  // What the entries `from` through `to` of the log take, about.
  virtual std::uint64_t log_bytes(PartitionId partition, Index from, Index to) const = 0;
  // The base included; kGeneric for an index outside the log.
  virtual Result<Term> term_at(PartitionId partition, Index index) const = 0;
  virtual Result<std::optional<Bytes>> partition_record(PartitionId partition) const = 0;
  virtual std::unique_ptr<RowCursor> rows(PartitionId partition, Generation generation) const = 0;
  // Like rows(), for a caller that reads them all without a pause. It may use a second thread, and
  // compactions wait for it.
  virtual std::unique_ptr<RowCursor> all_rows(PartitionId partition, Generation generation) const {
    return rows(partition, generation);
  }
  // The rows with these keys, in their order; empty: no such row. Writing rows costs more from the
  // first call on.
  virtual Result<std::vector<std::optional<Bytes>>> find_rows(
      PartitionId partition, Generation generation, const std::vector<Bytes>& keys) const = 0;
};

// How far a start has come. Any thread may read it.
struct LoadProgress {
  std::atomic<std::uint64_t> table_bytes = 0;
  std::atomic<std::uint64_t> verified_bytes = 0;  // of those, while the store opens
  std::atomic<std::uint64_t> read_bytes = 0;      // of those, by all_rows()
  std::atomic<std::uint64_t> records = 0;         // by all_rows()
  std::atomic<int> cursors = 0;                   // of all_rows() that are open
};

struct RocksOptions {
  std::string path;
  bool create = false;  // false: a missing database is an error
  // The caller only reads named records. An existing database stays unchanged, and its tables are
  // not verified.
  bool peeks = false;
  // Free space that merges and checkpoints leave to logs and flushes.
  std::uint64_t reserve_bytes = std::uint64_t{16} << 20;
  // Free space below which space() is low in any case. It also is where the next merge does not
  // fit beside the reserve.
  std::uint64_t low_bytes = 0;
  // Taken beforehand, for when others have filled the disk to the last byte.
  std::uint64_t held_bytes = 0;
  // Written between two flushes to tables; bounds memory.
  std::size_t rotate_bytes = std::size_t{16} << 20;
  int memtables = 4;  // of one column family; when all are full, writes wait for a flush
  // So many tables may wait while a compaction would free little. Each takes memory during it.
  int deferred_tables = 0;
  // From so much data on, values may soon be cold, so new tables are laid out for lookups.
  std::uint64_t lookup_data_bytes = UINT64_MAX;
  // Of the block cache, once find_rows() has been called.
  std::size_t lookup_cache_bytes = std::size_t{32} << 20;
  // Told at open about a torn tail that was cut off.
  std::function<void(const std::string&)> notice;
  std::shared_ptr<LoadProgress> progress = std::make_shared<LoadProgress>();
  // Tests: a rocksdb::Env* that outlives the store; null: the operating system's.
  void* environment = nullptr;
};

// In memory: for tests, the simulator and `--store mem`. Nothing survives it.
std::unique_ptr<Store> open_mem();

// On RocksDB. Refuses a format from the future (kFormat) and damage that is no torn tail
// (kCorrupt).
Result<std::unique_ptr<Store>> open_rocks(const RocksOptions& options);

}  // namespace kvorum::store
