// Reading and writing the store on RocksDB.
#include <rocksdb/snapshot.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "store/extent.h"
#include "store/file_quota.h"
#include "store/rocks_store.h"

namespace kvorum::store {
namespace {

using rocksdb::Slice;

constexpr std::size_t kItemBytes = 64;     // what an item takes in memory besides its bytes
constexpr std::size_t kRotatesBehind = 3;  // below kWriteBufferRotates
constexpr std::size_t kReadBytes = std::size_t{256} << 10;  // of a write-ahead log, at once
constexpr std::uint64_t kSealsKept = 8;  // more than write-ahead logs that were not flushed yet

// `found` stays empty if the partition has no record.
rocksdb::Status read_partition_record(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* data,
                                      const rocksdb::Snapshot* snapshot, PartitionId partition,
                                      std::optional<Bytes>& found) {
  rocksdb::ReadOptions read;
  read.snapshot = snapshot;
  std::string record;
  auto status = db.Get(read, data, keys::ingested_record_key(partition), &record);
  if (status.IsNotFound() || (status.ok() && record.empty())) {
    status = db.Get(read, data, keys::partition_key(keys::kPartitionPrefix, partition), &record);
  }
  if (status.ok()) {
    found = std::move(record);
  }
  return status.IsNotFound() ? rocksdb::Status::OK() : status;
}

// Seeking may sort a memtable, so it is left to the thread that reads the first row.
class RocksCursor final : public RowCursor {
 public:
  RocksCursor(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* data, PartitionId partition,
              Generation generation)
      : db_(db),
        data_(data),
        begin_(keys::row_prefix(partition, generation)),
        end_(keys::after(begin_)),
        end_slice_(end_),
        snapshot_(&db) {
    record_status_ = read_partition_record(db, data, snapshot_.snapshot(), partition, record_);
  }

  const std::optional<Bytes>& partition_record() const override { return record_; }
  bool valid() const override { return piece_status_.ok() && iterator().Valid(); }
  ByteView key() const override { return view(iterator().key()).substr(keys::kRowPrefixBytes); }
  ByteView value() const override {
    const auto stored = view(iterator().value());
    return stored.size() == SplitValues::kPieceBytes ? long_value(stored) : stored;
  }
  void next() override {
    long_value_.reset();
    iterator().Next();
  }
  void seek(ByteView key) override {
    long_value_.reset();
    if (iterator().status().ok()) {  // seeking would clear an error
      iterator().Seek(Bytes(begin_).append(key));
    }
  }
  Result<void> status() const override {
    if (!record_status_.ok()) {
      return failed(record_status_, "reading a partition record");
    }
    if (!piece_status_.ok()) {
      return failed(piece_status_, "reading a long value");
    }
    if (!iterator().status().ok()) {
      return failed(iterator().status(), "reading records");
    }
    return {};
  }

 private:
  ByteView long_value(ByteView first_piece) const {
    if (!long_value_ && piece_status_.ok()) {
      piece_status_ =
          SplitValues::complete(db_, data_, snapshot_.snapshot(), view(iterator().key()),
                                long_value_.emplace(first_piece));
    }
    return piece_status_.ok() ? *long_value_ : ByteView();
  }

  rocksdb::Iterator& iterator() const {
    if (iterator_ == nullptr) {
      rocksdb::ReadOptions read;
      read.snapshot = snapshot_.snapshot();
      read.fill_cache = false;
      read.iterate_upper_bound = &end_slice_;
      iterator_.reset(db_.NewIterator(read, data_));
      iterator_->Seek(begin_);
    }
    return *iterator_;
  }

  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle* data_;
  Bytes begin_;
  Bytes end_;
  Slice end_slice_;
  mutable rocksdb::ManagedSnapshot snapshot_;  // the iterator reads it in each table that it enters
  rocksdb::Status record_status_;
  std::optional<Bytes> record_;
  mutable std::unique_ptr<rocksdb::Iterator> iterator_;
  mutable std::optional<Bytes> long_value_;  // of the current row
  mutable rocksdb::Status piece_status_;
};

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
    return tl::unexpected(*failed_);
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
    return tl::unexpected(stop(status, "writing to"));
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
      return tl::unexpected(std::move(synced.error()));
    }
  }
  return 0;
}

// Writes what was built. Readers see logs as they were until then, and as they are from then on.
Result<void> RocksStore::commit(bool sync) {
  const auto record = append(builder_.batch(), sync);
  disk_->put_back();
  if (!record) {
    return tl::unexpected(record.error());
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
    return tl::unexpected(stop(status, "syncing"));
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
    return tl::unexpected(stop(status, "flushing"));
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
      return tl::unexpected(stop(status, "removing old logs of"));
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
  return record ? Result<void>() : tl::unexpected(record.error());
}

Result<std::optional<Bytes>> RocksStore::get(Family family, const Bytes& key) const {
  std::string value;
  const auto status = db_->Get({}, families_[family], key, &value);
  if (status.IsNotFound()) {
    return std::nullopt;
  }
  if (!status.ok()) {
    return failed(status, "reading");
  }
  return value;
}

Result<std::vector<PartitionId>> RocksStore::partitions() const {
  std::vector<PartitionId> ids;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [partition, extent] : extents_) {
      if (is_there(extent)) {
        ids.push_back(partition);
      }
    }
  }
  for (const auto& [family, prefix] :
       {std::pair(kMeta, keys::kHardStatePrefix), std::pair(kData, keys::kPartitionPrefix)}) {
    const auto iterator = walk(family);
    for (iterator->Seek(Slice(&prefix, 1)); iterator->Valid() && iterator->key()[0] == prefix;
         iterator->Next()) {
      ids.push_back(keys::partition_of(view(iterator->key())));
    }
    if (!iterator->status().ok()) {
      return failed(iterator->status(), "reading partitions");
    }
  }
  std::sort(ids.begin(), ids.end());
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  return ids;
}

Result<HardState> RocksStore::hard_state(PartitionId partition) const {
  const auto bytes = get(kMeta, keys::partition_key(keys::kHardStatePrefix, partition));
  if (!bytes) {
    return tl::unexpected(bytes.error());
  }
  const auto state = *bytes ? keys::decode_hard_state(**bytes) : HardState{};
  if (!state) {
    return fail(ErrorCode::kCorrupt, "{}: the hard state of partition {} is malformed",
                options_.path, partition.value());
  }
  return *state;
}

Result<RocksStore::LogFile> RocksStore::log_file(std::uint32_t number) const {
  if (const auto found = log_files_.find(number); found != log_files_.end()) {
    return found->second;
  }
  std::unique_ptr<rocksdb::FSRandomAccessFile> opened;
  const auto status = file_system_->NewRandomAccessFile(log_path(number), {}, &opened, nullptr);
  if (!status.ok()) {
    return failed(status, "opening " + log_path(number));
  }
  if (log_files_.size() >= file_quota().logs) {
    log_files_.erase(log_files_.begin());  // who reads it holds on to it
  }
  return log_files_[number] = std::move(opened);
}

// Neighbours are read in one piece.
Result<void> RocksStore::visit_entries(const std::vector<Stored>& entries,
                                       const EntryVisit& visit) const {
  const auto range_of = [](const EntryPlace& place) {
    return wal_range(place.record, place.offset, place.size);
  };
  std::string room;
  Bytes bytes;
  for (std::size_t i = 0; i < entries.size();) {
    const auto begin = range_of(entries[i].place).begin;
    auto end = range_of(entries[i].place).end;
    auto next = i + 1;
    for (; next < entries.size() && entries[next].file == entries[i].file; ++next) {
      const auto range = range_of(entries[next].place);
      if (range.begin < end || range.end > begin + kReadBytes) {
        break;
      }
      end = range.end;
    }
    room.resize(end - begin);
    Slice piece;
    const auto status = entries[i].file->Read(begin, room.size(), {}, &piece, room.data(), nullptr);
    if (!status.ok() || piece.size() < room.size()) {
      return fail(ErrorCode::kIo, "reading {}: {}", log_path(entries[i].place.file),
                  status.ok() ? "it ended early" : status.ToString());
    }
    for (; i < next; ++i) {
      const auto range = range_of(entries[i].place);
      bytes.clear();
      bytes.reserve(entries[i].place.size);
      read_wal_range(range.begin, view(piece).substr(range.begin - begin, range.end - range.begin),
                     bytes);
      if (i + 1 == next && room.size() > kKeptBytes) {
        Bytes().swap(room);  // decoding makes another copy
      }
      auto entry = decode_exactly(bytes, entries[i].index);
      if (!entry || entry->term != entries[i].place.term) {
        return fail(ErrorCode::kCorrupt, "{}: the entry at byte {} is damaged",
                    log_path(entries[i].place.file), range.begin);
      }
      visit(i, bytes, std::move(*entry));
    }
  }
  return {};
}

Result<std::vector<Entry>> RocksStore::read_log(PartitionId partition, Index from, Index to,
                                                std::size_t max_bytes) const {
  const std::shared_lock reading(reading_logs_);
  std::vector<Entry> entries;
  std::vector<Stored> stored;
  {
    const std::lock_guard lock(mutex_);
    const auto found = extents_.find(partition);
    if (found == extents_.end() || !holds(found->second, from)) {
      return entries;
    }
    const auto last = std::min(to, found->second.last);
    std::size_t bytes = 0;
    for (auto index = from; index <= last; index = index.next()) {
      const auto* place = index_.find(partition, index);
      CHECK(place != nullptr, "entry {} of partition {} stands nowhere", index.value(),
            partition.value());
      bytes += place->size;
      if (!stored.empty() && bytes > max_bytes) {
        break;
      }
      const auto file = log_file(place->file);
      if (!file) {
        return tl::unexpected(file.error());
      }
      stored.push_back({*file, index, *place});
    }
  }
  entries.reserve(stored.size());
  const auto done = visit_entries(
      stored, [&](std::size_t, ByteView, Entry entry) { entries.push_back(std::move(entry)); });
  if (!done) {
    return tl::unexpected(done.error());
  }
  return entries;
}

Result<Term> RocksStore::term_at(PartitionId partition, Index index) const {
  const std::lock_guard lock(mutex_);
  const auto found = extents_.find(partition);
  const auto known = found == extents_.end() ? LogExtent{} : found->second;
  if (index == known.base) {
    return known.base_term;
  }
  const auto* place = index_.find(partition, index);
  if (place == nullptr) {
    return fail(ErrorCode::kGeneric, "index {} is outside the log of partition {}", index.value(),
                partition.value());
  }
  return place->term;
}

Result<std::optional<Bytes>> RocksStore::partition_record(PartitionId partition) const {
  rocksdb::ManagedSnapshot snapshot(db_.get());
  std::optional<Bytes> record;
  const auto status =
      read_partition_record(*db_, families_[kData], snapshot.snapshot(), partition, record);
  if (!status.ok()) {
    return failed(status, "reading a partition record");
  }
  return record;
}

std::unique_ptr<RowCursor> RocksStore::rows(PartitionId partition, Generation generation) const {
  return std::make_unique<RocksCursor>(*db_, families_[kData], partition, generation);
}

Result<std::vector<std::optional<Bytes>>> RocksStore::find_rows(
    PartitionId partition, Generation generation, const std::vector<Bytes>& keys) const {
  if (!finds_rows_.exchange(true)) {
    rows_cache_->SetCapacity(options_.lookup_cache_bytes);
  }
  const auto prefix = keys::row_prefix(partition, generation);
  std::vector<Bytes> whole;
  whole.reserve(keys.size());
  for (const auto& key : keys) {
    whole.push_back(prefix + key);
  }
  const std::vector<Slice> slices(whole.begin(), whole.end());
  std::vector<rocksdb::PinnableSlice> values(keys.size());
  std::vector<rocksdb::Status> statuses(keys.size());
  db_->MultiGet({}, families_[kData], keys.size(), slices.data(), values.data(), statuses.data());
  std::vector<std::optional<Bytes>> found(keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (statuses[i].ok() && values[i].size() == SplitValues::kPieceBytes) {
      auto value = find_long_row(whole[i]);
      if (!value) {
        return tl::unexpected(value.error());
      }
      found[i] = std::move(*value);
    } else if (statuses[i].ok()) {
      found[i] = Bytes(view(values[i]));
    } else if (!statuses[i].IsNotFound()) {
      return failed(statuses[i], "reading records");
    }
  }
  return found;
}

// Reads the row again, because it must come from the same snapshot as its pieces.
Result<std::optional<Bytes>> RocksStore::find_long_row(const Bytes& key) const {
  rocksdb::ManagedSnapshot snapshot(db_.get());
  rocksdb::ReadOptions read;
  read.snapshot = snapshot.snapshot();
  Bytes value;
  auto status = db_->Get(read, families_[kData], key, &value);
  if (status.IsNotFound()) {
    return std::nullopt;
  }
  if (status.ok() && value.size() == SplitValues::kPieceBytes) {
    status = SplitValues::complete(*db_, families_[kData], read.snapshot, key, value);
  }
  if (!status.ok()) {
    return failed(status, "reading a long value");
  }
  return value;
}

}  // namespace kvorum::store
