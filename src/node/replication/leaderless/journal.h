// The rows of leaderless partitions on disk. What a turn writes of a partition is one entry of its
// log, the rows as they came from the core, in one piece: one insertion instead of one a row. When
// such a log has grown as long as its partition's rows are (and kJournalBytes at least), what it
// tells of is written as rows, each once however often it was written meanwhile, and the log is
// cut: a checkpoint. It is spread over the writes that follow, so that no turn is long.
//
// A checkpoint tells rows as they stand when it comes to them, which may be newer than the log's
// cut. That does no harm: they are at least as new as what it cuts off, and what they are newer by
// stands in the log behind the cut, and is read after them.
//
// Each batch with a step of a checkpoint also stores the table's digest and the log's last index.
// Until the next step only the log grows, so a start must find that digest at that index.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "dynamo/core.h"
#include "store/store.h"

namespace kvorum::node {

// Visits what a store holds of a partition, in this order: its rows, then what its log says of
// them, which is newer; an empty row is gone. Stops when `visit` is false: kCorrupt. `on_disk`: as
// a row of its own, not only by the log. With conflict=merge, the log also has patches
// (dynamo/merge/patch.h).
using RowVisit = std::function<bool(ByteView key, ByteView row, bool on_disk)>;
Result<void> visit_rows(const store::Store& store, PartitionId partition, Generation generation,
                        const RowVisit& visit);

class Journal {
 public:
  // `least`: no log is cut before it holds so many bytes.
  explicit Journal(std::size_t least) : least_(least) {}

  // What the disk holds of it is visited, before the first write. A key with a patch in the log
  // does not count as `on_disk`. `table` is what `visit` fills, or null if the partition is not
  // here. kCorrupt if it does not match the stored digest.
  Result<void> open(const store::Store& store, PartitionId partition, Generation generation,
                    const RowVisit& visit, const dynamo::Table* table);
  // Whether the disk may have records or log entries of the partition.
  bool has_data(PartitionId partition) const;
  // Must follow the calls of write() and hurry() for a batch. A table with changes that are not in
  // the log has no digest until a later batch.
  void write_digests(const std::function<const dynamo::Table*(PartitionId)>& table_of,
                     store::Batch& batch);
  // `table`: the partition's, as it stands; null: not here.
  void write(dynamo::RowsWrite write, dynamo::Table* table, store::Batch& batch);
  // Values can be evicted only after a checkpoint. Returns the partitions whose log is worth an
  // early one, in ascending order.
  std::vector<PartitionId> to_hurry();
  // Begins or continues that checkpoint, over one slice of the table.
  void hurry(PartitionId partition, dynamo::Table& table, dynamo::Table::Slice slice,
             store::Batch& batch);
  // The bytes that were given to batches since the last call, or 0 until there are `least`.
  std::size_t take_bytes(std::size_t least) {
    return batched_bytes_ >= least ? std::exchange(batched_bytes_, 0) : 0;
  }
  std::size_t batched_bytes() const { return batched_bytes_; }
  // What was given to batches as rows since the last call, each as it stood then.
  std::vector<std::pair<PartitionId, dynamo::KeyPrint>> take_put() {
    return std::exchange(put_, {});
  }
  // All rows of that generation go, and what the log says of any; with `partition` all that is on
  // disk of it.
  void drop_rows(PartitionId partition, Generation generation, store::Batch& batch);
  void drop(PartitionId partition, store::Batch& batch);

 private:
  struct Log {
    Index last;
    Generation generation;
    std::size_t bytes = 0;  // since the last checkpoint began
    // A small patch keeps its whole record in memory until the next checkpoint, so the record's
    // size counts towards an early one. Not so for the very large records that the last checkpoint
    // wrote: they are probably in constant use, and would be rewritten all the time.
    std::size_t patched_bytes = 0;
    std::set<std::uint64_t> rewritten;  // hashes of their keys
    std::size_t rewritten_bytes = 0;
    std::deque<Bytes> gone;  // deleted keys that no checkpoint has erased yet, oldest first
    // The checkpoint in progress: the last entry that it covers, how many keys of `gone` it still
    // has to erase, and the hash at which its pass over the table continues.
    Index covers;
    std::size_t to_erase = 0;
    std::uint64_t next = 0;
    bool has_data = false;
    bool has_digest = false;  // on disk
  };

  bool may_hurry(PartitionId partition) const;
  void withdraw_digest(PartitionId partition, store::Batch& batch);
  static void note(Log& log, const dynamo::RowList& rows);
  static void note_patches(Log& log, const dynamo::RowList& rows, const dynamo::Table& table);
  static void begin_checkpoint(Log& log);
  void go_on(Log& log, PartitionId partition, dynamo::Table& table, dynamo::Table::Slice slice,
             store::Batch& batch);

  std::size_t least_;
  std::size_t batched_bytes_ = 0;
  std::map<PartitionId, Log> logs_;
  std::set<PartitionId> needs_digest_;
  std::set<PartitionId> grown_;  // includes all for which may_hurry() is true
  std::vector<std::pair<PartitionId, dynamo::KeyPrint>> put_;
};

}  // namespace kvorum::node
