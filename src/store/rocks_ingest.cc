#include "store/rocks_ingest.h"

#include <rocksdb/sst_file_writer.h>

#include <algorithm>
#include <thread>
#include <utility>
#include <vector>

#include "base/prefetch.h"
#include "store/rocks_store.h"

namespace kvorum::store {
namespace {

constexpr std::chrono::seconds kMaxFlushWait(5);
constexpr std::chrono::milliseconds kFlushPoll(2);
constexpr std::size_t kBytesPerStep = 4096;
constexpr std::ptrdiff_t kChangesAhead = 48;
constexpr std::size_t kPrefetchedBytes = 192;

// A checkpoint's operations, which are all of one partition and one generation.
struct Contents {
  explicit Contents(const Batch& batch) : record(std::get<PutPartition>(batch.operations.back())) {
    for (const auto& operation : batch.operations) {
      if (const auto* drop = std::get_if<DropGeneration>(&operation)) {
        dropped = *drop;
      } else if (const auto* rows = std::get_if<ChangeRows>(&operation)) {
        generation = rows->generation;
        pieces.push_back(&rows->changes);
      }
    }
  }

  const PutPartition& record;
  std::optional<DropGeneration> dropped;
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

template <class Pause>
std::vector<SortedChange> sort_by_start(const Contents& contents, const Pause& pause) {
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
  const auto less = [](const SortedChange& a, const SortedChange& b) { return a.start < b.start; };
  std::size_t comparisons = 0;
  std::sort(changes.begin(), changes.end(), TablePacer::with_pauses(less, pause, comparisons));
  return changes;
}

// Calls visit(key) for the last change of each key, in the order of the keys, until it returns
// false. Keys with the same start are sorted just before their turn, so that each is fetched into
// the processor's cache only once.
template <class Pause, class Visit>
void each_in_order(const Contents& contents, const Pause& pause, const Visit& visit) {
  auto changes = sort_by_start(contents, pause);
  const auto less = [](const SortedChange& a, const SortedChange& b) {
    const auto order = a.key().compare(b.key());
    return order != 0 ? order < 0 : a.order < b.order;
  };
  std::size_t comparisons = 0;
  for (auto next = changes.begin(), sorted = next; next != changes.end(); ++next) {
    if (changes.end() - next > kChangesAhead) {
      bring_near(next[kChangesAhead].data, kPrefetchedBytes);
    }
    if (next == sorted) {
      sorted = std::find_if(next, changes.end(),
                            [&](const auto& one) { return one.start != next->start; });
      std::sort(next, sorted, TablePacer::with_pauses(less, pause, comparisons));
    }
    const bool is_replaced = next + 1 != sorted && next[1].key() == next->key();
    if (!is_replaced && !visit(next->key())) {
      return;
    }
  }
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

// While space is scarce, a write must be refused whole, which only the write-ahead log allows.
Stager::Plan RocksStore::plan_staging(const std::vector<const Batch*>& batches) {
  auto plan = stager_->plan(batches);
  if (plan.wants_rotation) {
    ingester_.want_rotation();
  }
  return plan.bytes > 0 && free_space_.is_scarce(plan.bytes) ? Stager::Plan() : plan;
}

Result<void> RocksStore::stage(const std::vector<const Batch*>& batches, const Stager::Plan& plan) {
  const auto status = stager_->write(batches, plan, [this] {
    const bool is_synced = mark_.synced == last_sequence_ || sync_log();
    return is_synced ? rocksdb::Status::OK() : rocksdb::Status::IOError(failed_->detail);
  });
  if (status.IsNoSpace()) {
    disk_->put_back();
    return fail(ErrorCode::kDiskFull, "{}: {}", options_.path, status.ToString());
  }
  return status.ok() ? Result<void>() : std::unexpected(stop(status, "ingesting a table into"));
}

void RocksStore::prepare_ingest(const std::vector<PartitionId>& partitions) {
  for (const auto partition : partitions) {
    ingesters_.insert(partition);
    if (unflushed_.contains(partition)) {
      ingester_.want_rotation();
    }
  }
}

// A checkpoint that follows in the write-ahead log would hide the loss of an ingested one, which
// only the end of the manifest records. So it names that one.
Result<void> RocksStore::check_ingestions() {
  const auto ids = mark_.previous ? partitions() : std::vector<PartitionId>();
  if (!ids) {
    return std::unexpected(ids.error());
  }
  for (const auto id : *ids) {
    const auto needed = get(kData, keys::needed_ingestion_key(id));
    const auto found = get(kData, keys::ingestion_key(id));
    if (!needed || !found) {
      return std::unexpected(needed ? found.error() : needed.error());
    }
    if (*found < *needed) {
      return fail(ErrorCode::kCorrupt, "{}: a checkpoint of partition {} is missing", options_.path,
                  id.value());
    }
  }
  return {};
}

Result<bool> RocksStore::ingest(const Checkpoint& checkpoint) {
  const Contents contents(checkpoint.batch);
  const auto last = get(kData, keys::ingestion_key(contents.record.partition));
  if (!last) {
    return std::unexpected(last.error());
  }
  if (!checkpoint.withdrawn) {
    set_data_bytes(contents.record.partition, contents.record.data_bytes);
  }
  SplitValues::Edit pieces(split_values_);
  const auto before = db_->GetLatestSequenceNumber();
  const auto on_ingested = [&] {
    pieces.commit();
    if (contents.dropped) {
      reclaimer_->on_dropped(*contents.dropped, before);
    }
  };
  return ingester_.ingest(
      checkpoint, {*db_, families_[kData], *last ? big_endian<std::uint64_t>(**last) + 1 : 1,
                   pieces, on_ingested});
}

std::map<PartitionId, std::uint64_t> Ingester::take_finished() {
  const std::lock_guard lock(mutex_);
  return std::exchange(finished_, {});
}

void Ingester::await(const std::set<PartitionId>& partitions) {
  std::unique_lock lock(mutex_);
  ingested_.wait(lock, [&] { return !ingesting_ || !partitions.contains(*ingesting_); });
}

Result<bool> Ingester::ingest(const Checkpoint& checkpoint, const Target& target) {
  if (const auto removed = remove_table_link(env_, path_); !removed.ok()) {
    return failed(removed, "removing " + path_);
  }
  auto status = write_table(checkpoint, target);
  if (status.ok()) {
    status = add_table(checkpoint, target);
  }
  if (status.IsInvalidArgument()) {
    await_flush(checkpoint);
    status = add_table(checkpoint, target);
  }
  if (status.ok()) {
    return true;
  }
  env_.DeleteFile(path_).PermitUncheckedError();
  const bool lacks_space = status.IsNoSpace() || FullDiskFileSystem::is_stopped_merge(status);
  if (status.IsAborted() || status.IsInvalidArgument() || lacks_space) {
    return false;
  }
  return std::unexpected(
      Error{ErrorCode::kIo, fmt::format("writing {}: {}", path_, status.ToString())});
}

rocksdb::Status Ingester::write_table(const Checkpoint& checkpoint, const Target& target) {
  const Contents contents(checkpoint.batch);
  const auto partition = contents.record.partition;
  const auto pause = [&] {
    if (!checkpoint.is_urgent() && !checkpoint.withdrawn) {
      pacer_.pause(TablePacer::Work::kCheckpoint);
    }
  };
  rocksdb::SstFileWriter table(PacedFileSystem::for_table({}), target.db.GetOptions(target.family),
                               target.family, false);
  disk_.begin_merge(path_);  // so that it stops where it would take the log's reserve
  auto status = table.Open(path_);
  if (status.ok()) {
    status = table.Put(keys::ingested_record_key(partition), contents.record.value);
  }
  if (status.ok()) {
    status = table.Put(keys::ingestion_key(partition), keys::encode_ingestion(target.number));
  }
  if (status.ok() && contents.dropped) {
    status = table.DeleteRange(keys::row_prefix(partition, contents.dropped->generation),
                               keys::after(keys::row_prefix(partition, contents.dropped->last())));
  }
  if (status.ok() && contents.dropped && target.pieces.is_enabled()) {
    const auto begin = keys::piece_prefix(partition, contents.dropped->generation);
    const auto end = keys::after(keys::piece_prefix(partition, contents.dropped->last()));
    status = table.DeleteRange(begin, end);
    target.pieces.drop(begin, end);
  }
  target.pieces.select(partition, contents.generation);
  auto key = keys::row_prefix(partition, contents.generation);
  std::size_t unpaused = 0;
  each_in_order(contents, pause, [&](ByteView name) {
    if (status.ok() && checkpoint.withdrawn) {
      status = rocksdb::Status::Aborted();
    }
    if (!status.ok()) {
      return false;
    }
    key.resize(keys::kRowPrefixBytes);
    key.append(name);
    const auto value = RowChanges::value_after(name);
    const auto stored = target.pieces.put(name, value.value_or(ByteView()));
    status = value ? table.Put(key, stored) : table.Delete(key);
    unpaused += key.size() + stored.size();
    if (unpaused >= kBytesPerStep) {
      unpaused = 0;
      pause();
    }
    return true;
  });
  for (const auto& [name, piece] : target.pieces.changes()) {
    if (status.ok()) {
      status = piece.empty() ? table.Delete(name) : table.Put(name, piece);
      pause();
    }
  }
  return status.ok() ? table.Finish() : status;
}

// InvalidArgument: a memtable still has records of the partition.
rocksdb::Status Ingester::add_table(const Checkpoint& checkpoint, const Target& target) {
  {
    const std::lock_guard lock(mutex_);
    if (checkpoint.withdrawn) {
      return rocksdb::Status::Aborted();
    }
    ingesting_ = Contents(checkpoint.batch).record.partition;
  }
  rocksdb::IngestExternalFileOptions options;
  options.move_files = true;
  options.allow_blocking_flush = false;
  options.write_global_seqno = false;
  auto status = target.db.IngestExternalFile(target.family, {path_}, options);
  if (status.ok()) {
    target.on_ingested();
  }
  {
    const std::lock_guard lock(mutex_);
    if (status.ok() && !checkpoint.withdrawn) {
      finished_[*ingesting_] = target.number;
    }
    ingesting_.reset();
  }
  ingested_.notify_all();
  return status;
}

void Ingester::await_flush(const Checkpoint& checkpoint) const {
  const auto deadline = std::chrono::steady_clock::now() + kMaxFlushWait;
  while ((rotation_wanted_ || is_flushing_()) && !checkpoint.withdrawn &&
         std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(kFlushPoll);
  }
}

}  // namespace kvorum::store
