// The disk's side of the step contract: jobs that a node hands out, run in order on whatever thread
// the host has for it, and their completions, which are inputs to the node again. Holds the cursors
// of snapshots being sent.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "base/error.h"
#include "base/time.h"
#include "kv/rdb/export.h"
#include "node/base/scan_check.h"
#include "raft/disk_reads.h"
#include "store/store.h"

namespace kvorum::node {

inline constexpr std::size_t kTransferChunkBytes = std::size_t{256} << 10;  // unless paced

struct WriteJob {
  std::uint64_t ticket = 0;
  store::Batch batch;  // empty: completes once everything before it has
};
struct LoadJob {
  PartitionId partition;
  raft::LoadRequest request;
};
struct SnapshotJob {
  static constexpr std::uint64_t kClose =
      UINT64_MAX;  // as a chunk number: closes the cursor, without an answer

  PartitionId partition;
  raft::SnapshotRead request;
  bool for_repair = false;  // has a cursor separate from Raft's
  std::size_t max_bytes = kTransferChunkBytes;
  std::shared_ptr<store::RowCursor> cursor = nullptr;  // with chunk 0, if there is a checkpoint
  std::shared_ptr<ScanCheck> check = nullptr;          // without it, the cursor is not read
};
struct FetchJob {  // in no order with the others, so that it waits for no sync: a Disk of its own
  PartitionId partition;
  Generation generation;
  std::uint64_t id = 0;  // the asker's
  std::vector<Bytes> keys;
};
// Without a cursor, opens one on the partition's checkpoint, before any later write. With one,
// reads its next records, in no order with the other jobs.
struct CursorJob {
  static constexpr std::uint64_t kClose = 0;  // as an id: closes the cursor, without an answer

  std::uint64_t id = 0;  // the asker's
  PartitionId partition;
  std::shared_ptr<store::RowCursor> cursor = nullptr;
  std::optional<kv::ExportLimits> as_rdb = std::nullopt;  // reads the keys as RDB records instead
  std::size_t max_bytes = kTransferChunkBytes;
  NodeId peer = {};                            // the receiver of a snapshot, or this node
  std::shared_ptr<ScanCheck> check = nullptr;  // needed to read
};
struct IngestJob {  // on a Disk of its own, so that it delays no other job
  PartitionId partition;
  std::shared_ptr<const store::Checkpoint> checkpoint;
  // Instead, an unsynced write on the Disk of the WriteJobs. Unlike them, it never waits for space.
  bool through_log = false;
};
// Long work on stored records, done in steps. Its owner must not use it during a ReaderJob.
class StoreReader {
 public:
  virtual ~StoreReader() = default;
  // One step of about that size. An error stops the node.
  virtual Result<void> read(const store::Store& store, std::size_t max_bytes) = 0;
};
struct ReaderJob {                          // in no order with the others, like a FetchJob
  static constexpr std::size_t kClose = 0;  // as a size: releases the reader, without an answer

  std::shared_ptr<StoreReader> reader;
  std::size_t max_bytes = kTransferChunkBytes;
};
struct RetryJob {};  // while space is low: look again, and try the waiting writes again
using DiskJob = std::variant<WriteJob, LoadJob, SnapshotJob, FetchJob, CursorJob, IngestJob,
                             ReaderJob, RetryJob>;

struct WriteDone {
  std::uint64_t ticket = 0;                          // all writes up to this one are done
  std::optional<Duration> sync_time = std::nullopt;  // if they were synced, and Disk has a clock
  std::uint64_t missing_space = 0;                   // store::Space::missing afterwards
  std::uint64_t spare_space = UINT64_MAX;            // store::Space::spare
};
struct DiskSpace {  // whenever it gets low, after each RetryJob while it is, and when it is not any
                    // more. Writes that found no room wait inside Disk, in order
  store::Space space;
};
struct DiskFailed {
  Error error;  // kIo or kCorrupt: the node must stop
};
struct LoadDone {
  PartitionId partition;
  raft::Loaded loaded;
};
struct SnapshotDone {
  PartitionId partition;
  raft::SnapshotChunk chunk;
  bool for_repair = false;
};
struct FetchDone {
  FetchJob job;
  std::vector<std::optional<Bytes>> values;  // as the store has them; empty: no such row
};
struct CursorDone {
  CursorJob job;           // without a cursor after the last record, or if there is no checkpoint
  Bytes records = {};      // keys and values, each preceded by its length
  std::uint64_t keys = 0;  // those of clients among them
  Result<void> exported = {};
};
struct IngestDone {
  PartitionId partition;
  std::shared_ptr<const store::Checkpoint> checkpoint;
  bool ingested = false;  // see store::Store::ingest()
};
struct ReaderDone {
  std::shared_ptr<StoreReader> reader;
};
using DiskDone = std::variant<WriteDone, DiskSpace, DiskFailed, LoadDone, SnapshotDone, FetchDone,
                              CursorDone, IngestDone, ReaderDone>;

class Disk {
 public:
  explicit Disk(store::Store& store, std::function<Instant()> clock = nullptr)
      : store_(store), clock_(std::move(clock)) {}

  // Runs the jobs in order. Neighbouring writes become one synced write (group commit); appends
  // what happened to `done`.
  void run(std::vector<DiskJob> jobs, std::vector<DiskDone>& done);

  store::Store& store() { return store_; }

 private:
  void write_pending(std::vector<DiskDone>& done);
  void tell_space(const store::Space& space, std::vector<DiskDone>& done);
  void load(const LoadJob& job, std::vector<DiskDone>& done);
  void fetch(FetchJob job, std::vector<DiskDone>& done);
  void ingest(IngestJob job, std::vector<DiskDone>& done);
  Result<bool> write_if_it_fits(const store::Checkpoint& checkpoint, std::vector<DiskDone>& done);
  void open_cursor(CursorJob job, std::vector<DiskDone>& done);
  void read_snapshot(const SnapshotJob& job, std::vector<DiskDone>& done);

  struct Sending {
    std::shared_ptr<store::RowCursor> rows;
    std::shared_ptr<ScanCheck> check;
    raft::SnapshotMeta meta;
    std::uint64_t next_chunk = 0;
  };

  store::Store& store_;
  std::function<Instant()> clock_;
  std::vector<WriteJob> pending_;
  bool low_ = false;
  bool retried_ = false;  // somebody waits to hear how much room there is
  std::map<std::tuple<PartitionId, NodeId, bool>, Sending> sending_;
};

}  // namespace kvorum::node
