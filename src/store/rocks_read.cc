// Reading the store on RocksDB.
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

constexpr std::size_t kReadBytes = std::size_t{256} << 10;  // of a write-ahead log, at once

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

}  // namespace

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
    return std::unexpected(bytes.error());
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
        return std::unexpected(file.error());
      }
      stored.push_back({*file, index, *place});
    }
  }
  entries.reserve(stored.size());
  const auto done = visit_entries(
      stored, [&](std::size_t, ByteView, Entry entry) { entries.push_back(std::move(entry)); });
  if (!done) {
    return std::unexpected(done.error());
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
    may_find_rows_ = true;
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
        return std::unexpected(value.error());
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
