// Writing the store on RocksDB.
#include <algorithm>
#include <utility>
#include <vector>

#include "store/rocks_store.h"

namespace kvorum::store {
namespace {

constexpr std::size_t kItemBytes = 64;     // what an item takes in memory besides its bytes
constexpr std::size_t kRotatesBehind = 3;  // below kWriteBufferRotates
constexpr std::uint64_t kSealsKept = 8;    // more than write-ahead logs that were not flushed yet

std::size_t bytes_of(const rocksdb::WriteBatch& batch) {
  return batch.GetDataSize() + batch.Count() * kItemBytes;
}

}  // namespace

Error RocksStore::stop(const rocksdb::Status& status, ByteView doing) {
  failed_ = error_of(status, fmt::format("{} {}", doing, options_.path));
  return *failed_;
}

Result<void> RocksStore::write(const std::vector<const Batch*>& batches) {
  if (failed_) {
    return std::unexpected(*failed_);
  }
  pacer_.on_log_write();
  if (auto moved = continue_move(); !moved) {
    return moved;
  }
  bool sync = false;
  std::vector<PartitionId> prepared;
  for (const auto* batch : batches) {
    sync |= batch->sync;
    for (const auto& operation : batch->operations) {
      if (const auto* const prepare = std::get_if<PrepareIngest>(&operation)) {
        prepared.push_back(prepare->partition);
      } else if (const auto* const put = std::get_if<PutPartition>(&operation)) {
        set_data_bytes(put->partition, put->data_bytes);
      } else if (const auto* const drop = std::get_if<DropPartition>(&operation)) {
        set_data_bytes(drop->partition, 0);
      }
    }
  }
  const auto staging = plan_staging(batches);
  if ((!prepared.empty() || !staging.in_tables.empty()) && !mark_.previous) {
    if (auto raised = raise_to_ingest_format(); !raised) {
      return raised;
    }
  }
  for (const auto& [partition, number] : ingester_.take_finished()) {
    builder_.on_ingested(partition, number);
  }
  builder_.begin(extents_, families_, mark_);
  builder_.apply(batches, staging.in_tables);
  builder_.finish();
  const auto bytes = staging.bytes + (builder_.empty() ? 0 : bytes_of(builder_.batch()));
  if (auto room = bytes > 0 ? free_space_.admit(bytes, sync) : Result<void>(); !room) {
    return room;
  }
  if (auto staged = stage(batches, staging); !staged) {
    return staged;
  }
  if (builder_.empty()) {
    disk_->put_back();
    prepare_ingest(prepared);
    const auto done = sync ? sync_log() : Result<void>();
    return done && wants_rotation() ? make_room_in_memory(sync) : done;
  }
  if (builder_.removes_rows()) {
    free_space_.on_rows_removed();
  }
  if (const auto& changed = builder_.changed_data(); !changed.empty()) {
    ingester_.await(changed);
    unflushed_.insert(changed.begin(), changed.end());
  }
  prepare_ingest(prepared);
  auto done = commit_with_drops(sync);
  return done ? make_room_in_memory(sync) : done;
}

// Where the record begins in its file. The first one there is synced before its second is written:
// scan_wal() relies on it.
Result<std::uint32_t> RocksStore::append(rocksdb::WriteBatch& batch, bool sync) {
  const auto& end = environment_.files().end();
  const auto before = end;
  rocksdb::WriteOptions options;
  options.sync = sync || before.bytes == 0;
  environment_.files().expect_sync(options.sync);
  if (const auto status = db_->Write(options, &batch); !status.ok()) {
    return std::unexpected(stop(status, "writing to"));
  }
  CHECK_LE(end.bytes, UINT32_MAX);
  since_rotate_ += bytes_of(batch);
  // An ingestion may take a sequence number at any time, so the record is asked, not the database.
  const auto written = read_wal_record(batch.Data());
  CHECK(written && written->sequence > last_sequence_, "RocksDB numbers the batch in place");
  last_sequence_ = written->sequence + written->count - 1;
  if (mark_.previous) {
    mark_.previous = last_sequence_;
  }
  if (options.sync) {
    mark_.synced = last_sequence_;
  }
  if (end.file == before.file) {
    return static_cast<std::uint32_t>(before.bytes);
  }
  {  // RocksDB began a new one before it wrote
    const std::lock_guard lock(mutex_);
    index_.end_file(before.file, before.bytes);
  }
  if (!options.sync) {
    if (auto synced = sync_log(); !synced) {
      return std::unexpected(std::move(synced.error()));
    }
  }
  return 0;
}

// Writes what was built. Readers see logs as they were until then, and as they are from then on.
Result<void> RocksStore::commit(bool sync) {
  const auto record = append(builder_.batch(), sync);
  disk_->put_back();
  if (!record) {
    return std::unexpected(record.error());
  }
  builder_.on_written();
  const auto file = environment_.files().end().file;
  const std::lock_guard lock(mutex_);
  for (const auto& change : builder_.log_changes()) {
    index_.apply(change, file, *record);
  }
  for (const auto& [partition, after] : builder_.extents_after()) {
    extents_[partition] = after;
    index_.begin_at(partition, after.first());
  }
  return {};
}

// A new flush begins only once the one before is done: two that overlap run into an assertion of
// RocksDB 7.8 when the disk fails (memtable_list.cc, RollbackMemtableFlush). Far behind, RocksDB
// begins one by itself, and slows writes down. Either way the present write-ahead log ends, so it
// is synced first.
Result<void> RocksStore::make_room_in_memory(bool synced) {
  if (since_rotate_ < options_.rotate_bytes && !wants_rotation()) {
    return {};
  }
  const bool flushing = is_flushing();
  if (!synced && (!flushing || since_rotate_ >= kRotatesBehind * options_.rotate_bytes)) {
    if (auto done = sync_log(); !done) {
      return done;
    }
  }
  return flushing ? Result<void>() : rotate();
}

bool RocksStore::is_flushing() const {
  return std::any_of(families_.begin(), families_.end(), [this](auto* family) {
    std::uint64_t waiting = 0;
    return db_->GetIntProperty(family, rocksdb::DB::Properties::kNumImmutableMemTable, &waiting) &&
           waiting > 0;
  });
}

Result<void> RocksStore::sync_log() {
  if (const auto status = db_->SyncWAL(); !status.ok()) {
    return std::unexpected(stop(status, "syncing"));
  }
  mark_.synced = last_sequence_;
  return {};
}

// Flushes what is in memory, and with that begins a new write-ahead log. The old one has been
// synced as a whole: else, after a power cut, the new one's records could stand there without the
// old one's last.
//
// A seal proves, at open, that what was flushed before a write-ahead log began is still there: it
// is the last record of the old log, so it is flushed with the rest, and every record of the new
// log names it. The new log begins with a synced record of no meaning, so that there is one to name
// it.
Result<void> RocksStore::rotate() {
  if (auto moved = move_old_entries(); !moved) {
    return moved;
  }
  ++mark_.seal;
  rocksdb::WriteBatch seal;
  seal.PutLogData(encode(mark_));
  seal.Put(families_[kMeta], keys::seal_key(mark_.seal), {});
  if (mark_.seal > kSealsKept) {
    seal.Delete(families_[kMeta], keys::seal_key(mark_.seal - kSealsKept));
  }
  if (auto written = write_synced(seal); !written) {
    return written;
  }
  if (stager_) {
    stager_->before_rotation();
  }
  const auto ended = environment_.files().end();
  rocksdb::FlushOptions flush;
  flush.wait = false;
  flush.allow_write_stall = true;
  if (const auto status = db_->Flush(flush, families_); !status.ok()) {
    return std::unexpected(stop(status, "flushing"));
  }
  since_rotate_ = 0;
  rotated_at_ = std::chrono::steady_clock::now();
  free_space_.on_rotated();
  unflushed_.clear();
  ingester_.on_rotated();
  if (reclaimer_) {
    reclaimer_->on_rotated();
  }
  {
    const std::lock_guard lock(mutex_);
    index_.end_file(ended.file, ended.bytes);
  }
  auto done = begin_log().and_then([this] { return remove_old_logs(); });
  plan_move();
  return done;
}

Result<void> RocksStore::begin_log() {
  rocksdb::WriteBatch first;
  first.PutLogData(encode(mark_));
  first.Put(families_[kMeta], Bytes(keys::kFirstKey), {});
  return write_synced(first);
}

// What was written since their entries went has been synced.
Result<void> RocksStore::remove_old_logs() {
  // A read that begins later needs none of these files. One in progress postpones their removal.
  if (!std::unique_lock(reading_logs_, std::try_to_lock).owns_lock()) {
    return {};
  }
  while (!index_.files().empty()) {
    const auto& [number, file] = *index_.files().begin();
    if (file.entries > 0 || number == environment_.files().end().file) {
      break;
    }
    bool removed = false;
    if (const auto status = environment_.files().remove(number, removed); !status.ok()) {
      return std::unexpected(stop(status, "removing old logs of"));
    }
    if (!removed) {
      break;
    }
    const std::lock_guard lock(mutex_);
    log_files_.erase(number);
    index_.forget_file(number);
  }
  return {};
}

Result<void> RocksStore::write_synced(rocksdb::WriteBatch& batch) {
  const auto record = append(batch, true);
  return record ? Result<void>() : std::unexpected(record.error());
}

}  // namespace kvorum::store
