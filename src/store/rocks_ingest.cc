// Large checkpoints bypass the write-ahead log: each is sorted into a table file, which RocksDB
// then adds to the database in one atomic step.
#include <rocksdb/sst_file_writer.h>

#include <algorithm>
#include <thread>
#include <utility>
#include <vector>

#include "store/rocks_store.h"

namespace kvorum::store {
namespace {

constexpr std::chrono::seconds kMaxFlushWait(5);
constexpr std::chrono::milliseconds kFlushPoll(2);
constexpr std::size_t kRecordsPerStep = 32;

// A checkpoint's operations, which are all of one partition and one generation.
struct Contents {
  explicit Contents(const Batch& batch) : record(std::get<PutPartition>(batch.operations.back())) {
    for (const auto& operation : batch.operations) {
      if (const auto* drop = std::get_if<DropGeneration>(&operation)) {
        dropped = drop->generation;
      } else if (const auto* rows = std::get_if<ChangeRows>(&operation)) {
        generation = rows->generation;
        pieces.push_back(&rows->changes);
      }
    }
  }

  const PutPartition& record;
  std::optional<Generation> dropped;
  Generation generation;
  std::vector<const RowChanges*> pieces;
};

struct SortedChange {
  std::uint64_t start = 0;  // of the key, which decides most comparisons without a cache miss
  const char* data = nullptr;
  std::uint32_t size = 0;
  std::uint32_t order = 0;

  ByteView key() const { return {data, size}; }
};

std::uint64_t start_of(ByteView key) {
  std::uint64_t start = 0;
  for (std::size_t i = 0; i < sizeof start; ++i) {
    start = start << 8 | (i < key.size() ? static_cast<unsigned char>(key[i]) : 0U);
  }
  return start;
}

// By key, and the changes of one key in their order.
template <class Pause>
std::vector<SortedChange> sort_changes(const Contents& contents, const Pause& pause) {
  std::size_t count = 0;
  for (const auto* piece : contents.pieces) {
    count += piece->count();
  }
  std::vector<SortedChange> changes;
  changes.reserve(count);
  const auto add = [&](ByteView key, ByteView /*value*/ = {}) {
    changes.push_back({start_of(key), key.data(), static_cast<std::uint32_t>(key.size()),
                       static_cast<std::uint32_t>(changes.size())});
  };
  for (const auto* piece : contents.pieces) {
    piece->each(add, add);
    pause();
  }
  const auto less = [](const SortedChange& a, const SortedChange& b) {
    return a.start != b.start ? a.start < b.start
                              : std::pair(a.key(), a.order) < std::pair(b.key(), b.order);
  };
  std::size_t comparisons = 0;
  std::sort(changes.begin(), changes.end(), TablePacer::with_pauses(less, pause, comparisons));
  return changes;
}

}  // namespace

Result<void> RocksStore::raise_to_ingest_format() {
  auto raised = write_format_file(keys::kIngestFormat);
  if (raised) {
    mark_.previous = last_sequence_;
  } else {
    failed_ = raised.error();
  }
  return raised;
}

// RocksDB cannot ingest a table whose keys overlap those of a memtable.
void RocksStore::prepare_ingest(const std::vector<PartitionId>& partitions) {
  for (const auto partition : partitions) {
    ingesters_.insert(partition);
    if (unflushed_.contains(partition)) {
      rotation_wanted_ = true;
    }
  }
}

// Called before a write that changes these partitions' data.
void RocksStore::await_ingest(const std::set<PartitionId>& partitions) {
  std::unique_lock lock(ingest_mutex_);
  ingested_.wait(lock, [&] { return !ingesting_ || !partitions.contains(*ingesting_); });
}

Result<bool> RocksStore::ingest(const Checkpoint& checkpoint) {
  const auto path = at(keys::kCheckpointFile);
  // After a crash, the name may be a second link to a live table, which must not be overwritten.
  if (file_system_->FileExists(path, {}, nullptr).ok()) {
    if (const auto removed = env_->DeleteFile(path); !removed.ok()) {
      return failed(removed, "removing " + path);
    }
  }
  auto status = write_table(checkpoint, path);
  if (status.ok()) {
    status = add_table(checkpoint, path);
  }
  if (status.IsInvalidArgument()) {
    await_flush(checkpoint);
    status = add_table(checkpoint, path);
  }
  if (status.ok()) {
    return true;
  }
  env_->DeleteFile(path).PermitUncheckedError();
  const bool lacks_space = status.IsNoSpace() || FullDiskFileSystem::is_stopped_merge(status);
  if (status.IsAborted() || status.IsInvalidArgument() || lacks_space) {
    return false;
  }
  return tl::unexpected(
      Error{ErrorCode::kIo, fmt::format("writing {}: {}", path, status.ToString())});
}

rocksdb::Status RocksStore::write_table(const Checkpoint& checkpoint, const std::string& path) {
  const Contents contents(checkpoint.batch);
  const auto partition = contents.record.partition;
  const auto pause = [&] { pacer_.pause(checkpoint.urgent || checkpoint.withdrawn); };
  const auto changes = sort_changes(contents, pause);
  rocksdb::SstFileWriter table(PacedFileSystem::for_table({}), db_->GetOptions(families_[kData]),
                               families_[kData], false);
  disk_->begin_merge(path);  // so that it stops where it would take the log's reserve
  auto status = table.Open(path);
  if (status.ok()) {
    status = table.Put(keys::ingested_record_key(partition), contents.record.value);
  }
  if (status.ok() && contents.dropped) {
    const auto begin = keys::row_prefix(partition, *contents.dropped);
    status = table.DeleteRange(begin, keys::after(begin));
  }
  auto key = keys::row_prefix(partition, contents.generation);
  for (std::size_t i = 0; status.ok() && i < changes.size(); ++i) {
    if (i + kRecordsPerStep / 4 < changes.size()) {
      __builtin_prefetch(changes[i + kRecordsPerStep / 4].data);
    }
    if (i + 1 < changes.size() && changes[i + 1].key() == changes[i].key()) {
      continue;
    }
    key.resize(keys::kRowPrefixBytes);
    key.append(changes[i].key());
    const auto value = RowChanges::value_after(changes[i].key());
    status = value ? table.Put(key, *value) : table.Delete(key);
    if (i % kRecordsPerStep == 0 || (value && value->size() > kRoomBytes / 256)) {
      pause();
    }
    if (status.ok() && checkpoint.withdrawn) {
      status = rocksdb::Status::Aborted();
    }
  }
  return status.ok() ? table.Finish() : status;
}

// InvalidArgument: a memtable still has records of the partition.
rocksdb::Status RocksStore::add_table(const Checkpoint& checkpoint, const std::string& path) {
  {
    const std::lock_guard lock(ingest_mutex_);
    if (checkpoint.withdrawn) {
      return rocksdb::Status::Aborted();
    }
    ingesting_ = Contents(checkpoint.batch).record.partition;
  }
  rocksdb::IngestExternalFileOptions options;
  options.move_files = true;
  options.allow_blocking_flush = false;
  options.write_global_seqno = false;
  auto status = db_->IngestExternalFile(families_[kData], {path}, options);
  {
    const std::lock_guard lock(ingest_mutex_);
    ingesting_.reset();
  }
  ingested_.notify_all();
  return status;
}

void RocksStore::await_flush(const Checkpoint& checkpoint) const {
  const auto deadline = std::chrono::steady_clock::now() + kMaxFlushWait;
  while ((rotation_wanted_ || is_flushing()) && !checkpoint.withdrawn &&
         std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(kFlushPoll);
  }
}

}  // namespace kvorum::store
