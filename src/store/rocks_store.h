// The store on RocksDB: rocks_open.cc opens and checks it, rocks.cc writes, and rocks_read.cc
// reads. Nobody else includes this.
#pragma once

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/wal_filter.h>
#if __has_include(<rocksdb/advanced_cache.h>)  // defines Cache from RocksDB 8 on
#include <rocksdb/advanced_cache.h>
#endif

#include <algorithm>
#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <shared_mutex>
#include <string>
#include <vector>

#include "store/log_index.h"
#include "store/rocks_batch.h"
#include "store/rocks_free_space.h"
#include "store/rocks_full_disk.h"
#include "store/rocks_ingest.h"
#include "store/rocks_keys.h"
#include "store/rocks_paced_files.h"
#include "store/rocks_read_ahead.h"
#include "store/rocks_reclaimer.h"
#include "store/rocks_stager.h"
#include "store/rocks_table_verifier.h"
#include "store/rocks_wal_files.h"
#include "store/store.h"
#include "store/table_pacer.h"
#include "store/wal_scan.h"

namespace kvorum::store {

// Tables that flushes made, before they are merged: a merge costs as much as all of them together,
// and what was merged before. Where single rows are looked up, more tables cost more.
inline constexpr int kMergedFiles = 16;
inline constexpr int kFindingFiles = 4;
// An ingested table has only one partition, so those numbers count for each, up to this total.
inline constexpr int kMaxMergedFiles = 128;
// Zeros are written ahead in a write-ahead log this many times between two rotations.
inline constexpr std::size_t kWalSteps = 64;

inline Error error_of(const rocksdb::Status& status, ByteView doing) {
  const bool damaged = status.IsCorruption() || status.IsNotFound();
  return Error{damaged ? ErrorCode::kCorrupt : ErrorCode::kIo,
               fmt::format("{}: {}", doing, status.ToString())};
}
inline std::unexpected<Error> failed(const rocksdb::Status& status, ByteView doing) {
  return std::unexpected(error_of(status, doing));
}

inline ByteView view(const rocksdb::Slice& bytes) { return {bytes.data(), bytes.size()}; }

// Empty if the bytes are not just this entry.
inline std::optional<Entry> decode_exactly(ByteView bytes, Index index) {
  Reader reader(bytes);
  auto entry = decode_entry(reader);
  return reader.done() && entry.index == index ? std::optional(std::move(entry)) : std::nullopt;
}

// Watches the replay of the write-ahead logs at open, for the seal that its first record names.
class ReplayWatch final : public rocksdb::WalFilter {
 public:
  const char* Name() const override { return "kvorum.ReplayWatch"; }

  void ColumnFamilyLogNumberMap(const std::map<std::uint32_t, std::uint64_t>& log_numbers,
                                const std::map<std::string, std::uint32_t>&) override {
    for (const auto& [family, number] : log_numbers) {
      first_needed_ = std::max(first_needed_, number);
    }
  }

  WalProcessingOption LogRecordFound(unsigned long long number, const std::string&,
                                     const rocksdb::WriteBatch& batch, rocksdb::WriteBatch*,
                                     bool*) override {
    // Older ones were flushed as a whole.
    if (number >= first_needed_ && !found_) {
      found_ = true;
      const auto record = read_wal_record(batch.Data());
      seal_ = record && record->mark ? record->mark->seal : 0;
    }
    return WalProcessingOption::kContinueProcessing;
  }

  std::uint64_t first_needed() const { return first_needed_; }  // number of a write-ahead log
  std::uint64_t seal() const { return seal_; }  // that the first replayed record names; 0: none

 private:
  std::uint64_t first_needed_ = 0;
  bool found_ = false;
  std::uint64_t seal_ = 0;
};

class RocksStore final : public Store {
 public:
  explicit RocksStore(const RocksOptions& options)
      : options_(options),
        base_(options.environment ? static_cast<rocksdb::Env*>(options.environment)
                                  : rocksdb::Env::Default()),
        disk_(std::make_shared<FullDiskFileSystem>(base_->GetFileSystem(), options.path,
                                                   options.reserve_bytes)),
        environment_(base_, std::make_shared<PacedFileSystem>(disk_, pacer_),
                     std::max<std::size_t>(1, options.rotate_bytes / kWalSteps)),
        file_system_(environment_.GetFileSystem()) {}
  ~RocksStore() override {
    disk_->give_up();
    close();
  }

  Result<void> open();

  Result<void> write(const std::vector<const Batch*>& batches) override;
  Result<bool> ingest(const Checkpoint& checkpoint) override;
  Space space() override;
  void give_up() override { disk_->give_up(); }
  Result<std::optional<Bytes>> record(ByteView name) const override {
    return get(kMeta, keys::record_key(name));
  }
  Result<std::vector<PartitionId>> partitions() const override;
  Result<HardState> hard_state(PartitionId partition) const override;
  Result<LogExtent> log(PartitionId partition) const override { return extent(partition); }
  Result<std::vector<Entry>> read_log(PartitionId partition, Index from, Index to,
                                      std::size_t max_bytes) const override;
  std::uint64_t log_bytes(PartitionId partition, Index from, Index to) const override {
    const std::lock_guard lock(mutex_);
    return index_.bytes_of(partition, from, to);
  }
  Result<Term> term_at(PartitionId partition, Index index) const override;
  Result<std::optional<Bytes>> partition_record(PartitionId partition) const override;
  std::unique_ptr<RowCursor> rows(PartitionId partition, Generation generation) const override;
  std::unique_ptr<RowCursor> all_rows(PartitionId partition, Generation generation) const override {
    return read_ahead(rows(partition, generation), *options_.progress);
  }
  Result<std::vector<std::optional<Bytes>>> find_rows(
      PartitionId partition, Generation generation, const std::vector<Bytes>& keys) const override;

 private:
  // What a file has behind its whole records: `torn` bytes, and then zeros, maybe.
  struct Tail {
    std::string file;
    std::size_t begin = 0;
    std::size_t torn = 0;
  };

  // Steps of open(), in their order.
  Result<void> check_mark();
  Result<void> check_presence();
  Result<void> make_folder();
  rocksdb::Status sync_folder(const std::string& folder);
  Result<void> inspect();  // under the database's lock; cuts torn tails once all else is right
  Result<void> check_version(std::uint32_t version) const;
  Result<void> check_manifest();
  Result<void> check_logs_of_writes();
  Result<ByteView> read_file(const std::string& name, std::string& room) const;
  Result<void> read_log_of_writes(std::uint32_t number, bool newest, std::string& room);
  void plan_cut(const std::string& name, std::size_t whole, std::size_t torn);
  Result<void> check_families();
  Result<void> read_database();
  Result<void> check_format();
  Result<void> check_tables();
  Result<void> load_logs();
  Result<void> load_log_bases();
  Result<void> check_gap();
  Result<void> check_seal();
  Result<void> check_ingestions();
  Result<void> cut_tails();
  Result<void> keep_copy(const Tail& tail);
  Result<void> open_database();
  Result<void> write_format_file(std::uint32_t format);
  Result<void> finish_creation();

  Result<void> open_with(bool read_only);
  void close();
  bool is_peeking() const { return options_.peeks && !fresh_ && db_ != nullptr; }
  std::unexpected<Error> cut_short() const;

  int merged_files_usually() const;
  FreeSpace::Backlog backlog() const;
  void set_data_bytes(PartitionId partition, std::uint64_t bytes);
  bool wants_rotation() const;
  void reclaim_urgently();
  std::uint64_t max_log_bytes() const;
  Result<void> sync_log();
  Result<void> make_room_in_memory(bool synced);
  bool is_flushing() const;
  Result<void> rotate();
  Result<void> begin_log();
  Result<std::uint32_t> append(rocksdb::WriteBatch& batch, bool sync);
  Result<void> commit(bool sync);
  Result<void> commit_with_drops(bool sync);
  Result<void> move_old_entries();
  void plan_move();
  Result<void> continue_move();
  Result<void> move_next(std::size_t max_bytes);
  Result<void> remove_old_logs();
  Result<void> write_synced(rocksdb::WriteBatch& batch);
  Error stop(const rocksdb::Status& status, ByteView doing);

  Result<void> raise_to_ingest_format();
  Stager::Plan plan_staging(const std::vector<const Batch*>& batches);
  Result<void> stage(const std::vector<const Batch*>& batches, const Stager::Plan& plan);
  void prepare_ingest(const std::vector<PartitionId>& partitions);

  using LogFile = std::shared_ptr<rocksdb::FSRandomAccessFile>;
  struct Stored {
    LogFile file;
    Index index;
    EntryPlace place;
  };
  // `bytes`: as it is encoded.
  using EntryVisit = std::function<void(std::size_t which, ByteView bytes, Entry entry)>;
  Result<LogFile> log_file(std::uint32_t number) const;  // under the lock
  Result<void> visit_entries(const std::vector<Stored>& entries, const EntryVisit& visit) const;
  std::string log_path(std::uint32_t number) const { return at(fmt::format("{:06}.log", number)); }

  Result<std::optional<Bytes>> get(Family family, const Bytes& key) const;
  Result<std::optional<Bytes>> find_long_row(const Bytes& key) const;
  LogExtent extent(PartitionId partition) const {
    const std::lock_guard lock(mutex_);
    const auto found = extents_.find(partition);
    return found == extents_.end() ? LogExtent{} : found->second;
  }
  std::unique_ptr<rocksdb::Iterator> walk(Family family) const {
    rocksdb::ReadOptions read;
    read.fill_cache = false;
    return std::unique_ptr<rocksdb::Iterator>(db_->NewIterator(read, families_[family]));
  }
  std::string at(ByteView name) const { return fmt::format("{}/{}", options_.path, name); }

  RocksOptions options_;
  TablePacer pacer_;
  CompactionPauses compaction_pauses_{pacer_, *options_.progress};
  rocksdb::Env* const base_;
  const std::shared_ptr<FullDiskFileSystem> disk_;
  WalEnvironment environment_;
  rocksdb::Env* const env_ = &environment_;
  std::shared_ptr<rocksdb::FileSystem> file_system_;
  bool fresh_ = false;                // nothing is there yet, or a creation that was cut short
  std::uint32_t format_ = 0;          // found
  std::uint64_t replayed_seal_ = 0;   // that the first replayed record names
  std::uint64_t first_replayed_ = 0;  // number of the first write-ahead log whose rows are needed
  std::vector<Tail> tails_;           // found while all was looked at
  std::uint32_t gap_before_ = 0;  // the newest of them before which records are missing; 0: none
  std::optional<TableVerifier> verifier_;  // during inspect()
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> families_;
  std::shared_ptr<rocksdb::Cache> rows_cache_;       // of blocks with rows
  mutable std::atomic<bool> finds_rows_ = false;     // somebody has looked for single ones
  mutable std::atomic<bool> may_find_rows_ = false;  // or may soon
  SplitValues split_values_;

  // Of the writing thread.
  BatchBuilder builder_{split_values_};
  std::optional<Error> failed_;
  WalMark mark_;
  std::uint64_t last_sequence_ = 0;  // of the last record in a write-ahead log
  std::set<PartitionId> unflushed_;  // with data in the current memtable
  std::set<PartitionId> ingesters_;  // that have ingested a table
  std::size_t since_rotate_ = 0;
  std::chrono::steady_clock::time_point rotated_at_;
  struct Move {
    std::vector<LogIndex::Located> entries;  // to be rewritten before the next rotation
    std::size_t next = 0;
    std::size_t bytes = 0;  // rewritten so far

    bool is_done() const { return next == entries.size(); }
  };
  Move move_;
  FreeSpace free_space_{options_, *disk_, pacer_, [this] { return backlog(); }};

  Ingester ingester_{*env_, *disk_, pacer_, at(keys::kCheckpointFile),
                     [this] { return is_flushing(); }};
  // Once the store is open.
  std::optional<Stager> stager_;
  std::optional<Reclaimer> reclaimer_;

  mutable std::shared_mutex reading_logs_;  // a deleted file shrinks, so nobody may be reading it

  // Guards what follows. The writing thread alone changes the first two, and reads them without.
  mutable std::mutex mutex_;
  BatchBuilder::Extents extents_;
  LogIndex index_;
  std::map<PartitionId, std::uint64_t> data_bytes_;  // as checkpoints have reported them
  std::atomic<std::uint64_t> all_data_bytes_ = 0;
  mutable std::map<std::uint32_t, LogFile> log_files_;  // open for reading
};

}  // namespace kvorum::store
