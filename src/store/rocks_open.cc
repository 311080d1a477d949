// Opening the store on RocksDB: what it says of itself. rocks_files.cc looks at its files.
#include <fcntl.h>
#include <rocksdb/concurrent_task_limiter.h>
#include <rocksdb/convenience.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <limits>
#include <utility>

#include "base/parse.h"
#include "store/file_quota.h"
#include "store/rocks_memtable.h"
#include "store/rocks_store.h"
#include "store/rocks_tables.h"

namespace kvorum::store {
namespace {

using rocksdb::Slice;

constexpr std::size_t kWriteBufferRotates = 4;  // rotate() comes first, unless flushes fall behind
constexpr std::size_t kReclaimedRotates = 2;    // the least dropped data that is worth a compaction
constexpr std::size_t kStagedTableRotates = 2;
constexpr std::size_t kCacheBytes = std::size_t{8} << 20;
constexpr int kCacheShardBits = 2;  // an index that exceeds its shard is read for every lookup
constexpr std::array<const char*, kFamilies> kFamilyNames{"default", "log", "meta", "data"};

rocksdb::Options database_options(const RocksOptions& options, rocksdb::Env* env,
                                  ReplayWatch* watch) {
  rocksdb::Options db;
  db.env = env;
  db.create_if_missing = options.create;
  db.create_missing_column_families = options.create;
  db.paranoid_checks = true;
  db.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  db.wal_filter = watch;
  // Log files are not recycled: version 7.8 crashes with that while it flushes, in MarkLogsSynced.
  // A failed write or sync ends this process; nothing is retried. Of a full disk RocksDB, which
  // would try again after that, does not hear (rocks_full_disk.h).
  db.max_bgerror_resume_count = 0;
  // Nor does a start need room for the rows that the logs have.
  db.avoid_flush_during_recovery = true;
  db.atomic_flush =
      true;  // flushed rows are never without their log's base, and the other way round
  db.allow_concurrent_memtable_write = false;  // there is one writer
  // Each rotation adds a tiny table to `meta`. Those must not wait for a compaction of `data`,
  // which can take minutes, and are no reason to slow writes down.
  db.max_background_flushes = 1;
  db.max_background_compactions = 2;
  db.level0_slowdown_writes_trigger = std::numeric_limits<int>::max();
  db.max_open_files = static_cast<int>(file_quota().tables);
  db.max_manifest_file_size = std::size_t{4} << 20;
  db.info_log_level = rocksdb::InfoLogLevel::WARN_LEVEL;
  db.max_log_file_size = std::size_t{1} << 20;
  db.keep_log_file_num = 2;
  db.stats_dump_period_sec = 0;
  db.stats_persist_period_sec = 0;
  db.write_buffer_size = kWriteBufferRotates * options.rotate_bytes;
  db.arena_block_size = std::max<std::size_t>(4096, options.rotate_bytes / 16);
  db.max_write_buffer_number = options.memtables;
  // On a full disk merges wait, and votes are written nevertheless.
  db.level0_stop_writes_trigger = std::numeric_limits<int>::max();
  // FreeSpace expects level 0 to be compacted into level 1, the default before RocksDB 8.4.
  db.level_compaction_dynamic_level_bytes = false;
  db.table_factory = plain_tables(rocksdb::NewLRUCache(kCacheBytes));
  return db;
}

rocksdb::Status sync_file_system_of(const std::string& path) {
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  const bool synced = file >= 0 && ::syncfs(file) == 0;
  auto status = synced ? rocksdb::Status::OK() : rocksdb::Status::IOError(std::strerror(errno));
  if (file >= 0) {
    ::close(file);
  }
  return status;
}

}  // namespace

// Everything is looked at before anything is changed.
Result<void> RocksStore::open() {
  for (const auto step : {&RocksStore::check_mark, &RocksStore::check_presence,
                          &RocksStore::inspect, &RocksStore::open_database, &RocksStore::rotate}) {
    if (auto done = (this->*step)(); !done || is_peeking()) {
      return done;
    }
  }
  free_space_.measure();
  stager_.emplace(Stager::Setup{*db_, families_[kData], split_values_, options_.path,
                                kStagedTableRotates * options_.rotate_bytes,
                                [this] { return is_flushing(); }});
  reclaimer_.emplace(*db_, families_[kData], kReclaimedRotates * options_.rotate_bytes,
                     [this] { return is_flushing(); });
  return {};
}

Result<void> RocksStore::check_presence() {
  if (file_system_->FileExists(at("CURRENT"), {}, nullptr).ok()) {
    return {};
  }
  std::vector<std::string> names;
  file_system_->GetChildren(options_.path, {}, &names, nullptr).PermitUncheckedError();
  if (std::ranges::find(names, "CURRENT") != names.end()) {
    return {};  // it is not accessible, which check_manifest() reports
  }
  for (const auto& name : names) {
    if (name.ends_with(".sst") || name.ends_with(".log")) {
      return fail(ErrorCode::kCorrupt, "{} is missing, although {} exists", at("CURRENT"), name);
    }
  }
  if (!options_.create) {
    return fail(ErrorCode::kIo, "there is no database in {}", options_.path);
  }
  fresh_ = true;
  auto made = make_folder();
  if (made) {
    free_space_.preallocate();
  }
  return made;
}

// RocksDB syncs the names inside of its folder, but not the folder's own.
Result<void> RocksStore::make_folder() {
  const auto folder = std::filesystem::absolute(options_.path + "/.").lexically_normal();
  rocksdb::Status status = env_->CreateDirIfMissing(options_.path);
  if (status.ok()) {
    const auto parent = folder.parent_path().parent_path().string();
    // A directory can be synced only by a user who may list it.
    const bool is_unlistable =
        ::faccessat(AT_FDCWD, parent.c_str(), R_OK, AT_EACCESS) != 0 && errno == EACCES;
    status = is_unlistable ? sync_file_system_of(options_.path) : sync_folder(parent);
  }
  return status.ok() ? Result<void>() : failed(status, "creating " + options_.path);
}

Result<void> RocksStore::inspect() {
  rocksdb::FileLock* lock = nullptr;
  if (const auto status = env_->LockFile(at("LOCK"), &lock); !status.ok()) {
    // RocksDB reports a lock that is held and a file that it cannot open with the same code.
    if (status.ToString().find("while open a file for lock") != std::string::npos) {
      return fail(ErrorCode::kIo, "cannot write to the data directory {} as user {} ({})",
                  options_.path, ::geteuid(), status.ToString());
    }
    return fail(ErrorCode::kLocked, "another process is using the database in {} ({})",
                options_.path, status.ToString());
  }
  Result<void> done;
  if (!fresh_) {
    if (!options_.peeks) {
      verifier_.emplace(database_options(options_, env_, nullptr), options_.path,
                        *options_.progress);
    }
    for (const auto step :
         {&RocksStore::check_manifest, &RocksStore::check_families,
          &RocksStore::check_logs_of_writes, &RocksStore::read_database, &RocksStore::cut_tails}) {
      if (done = (this->*step)(); !done || is_peeking()) {
        break;
      }
    }
    verifier_.reset();
  }
  env_->UnlockFile(lock).PermitUncheckedError();
  return done;
}

// A creation that was cut short leaves some of the column families, or no format record, and no
// data; it is finished when asked to create.
Result<void> RocksStore::check_families() {
  std::vector<std::string> names;
  rocksdb::DBOptions options;
  options.env = env_;
  if (const auto status = rocksdb::DB::ListColumnFamilies(options, options_.path, &names);
      !status.ok()) {
    return failed(status, "opening " + options_.path);
  }
  for (const auto& name : names) {
    if (std::find(kFamilyNames.begin(), kFamilyNames.end(), name) == kFamilyNames.end()) {
      return fail(ErrorCode::kFormat, "{} has a column family '{}' of a later version",
                  options_.path, name);
    }
  }
  fresh_ = names.size() < kFamilyNames.size();
  return fresh_ && !options_.create ? cut_short() : Result<void>();
}

std::unexpected<Error> RocksStore::cut_short() const {
  return fail(ErrorCode::kCorrupt, "{} has no format record: its creation was interrupted",
              options_.path);
}

// Opens for reading only: RocksDB replays the logs in memory and writes nothing.
Result<void> RocksStore::read_database() {
  if (fresh_) {
    return {};
  }
  if (auto opened = open_with(true); !opened) {
    return opened;
  }
  auto done = check_format();
  for (const auto step : {&RocksStore::check_tables, &RocksStore::load_logs,
                          &RocksStore::check_seal, &RocksStore::check_ingestions}) {
    if (done && !fresh_) {
      done = (this->*step)();
    }
  }
  if (!is_peeking()) {
    close();
  }
  return done;
}

Result<void> RocksStore::open_with(bool read_only) {
  ReplayWatch watch;
  auto options = database_options(options_, env_, read_only ? &watch : nullptr);
  if (!read_only) {
    free_space_.configure(options);
    options.listeners.push_back(std::make_shared<MergeWatch>(disk_));
  }
  std::vector<rocksdb::ColumnFamilyDescriptor> descriptors;
  for (const auto* name : kFamilyNames) {
    descriptors.emplace_back(name, options);
  }
  auto& data = descriptors[kData].options;
  data.level0_file_num_compaction_trigger = merged_files_usually();
  rows_cache_ = rocksdb::NewLRUCache(kCacheBytes, kCacheShardBits);
  data.table_factory = row_tables(rows_cache_, may_find_rows_);
  data.compression = rocksdb::kLZ4Compression;
  data.optimize_filters_for_hits = true;
  data.compaction_filter = &compaction_pauses_;
  data.compaction_thread_limiter.reset(rocksdb::NewConcurrentTaskLimiter("data", 1));
  data.memtable_factory = unsorted_memtables(pacer_);
  // Nearly every write adds a record to `meta` (BatchBuilder::finish), and only a start reads it.
  descriptors[kMeta].options.memtable_factory = data.memtable_factory;
  data.level0_slowdown_writes_trigger = free_space_.slowdown_tables(merged_files_usually());
  rocksdb::DB* db = nullptr;
  const auto status =
      read_only ? rocksdb::DB::OpenForReadOnly(options, options_.path, descriptors, &families_, &db)
                : rocksdb::DB::Open(options, options_.path, descriptors, &families_, &db);
  db_.reset(db);
  if (status.ok() && !read_only) {
    free_space_.attach(*db_, families_[kData]);
  }
  replayed_seal_ = watch.seal();
  first_replayed_ = watch.first_needed();
  return status.ok() ? Result<void>() : failed(status, "opening " + options_.path);
}

void RocksStore::close() {
  reclaimer_.reset();
  stager_.reset();
  for (auto* family : families_) {
    db_->DestroyColumnFamilyHandle(family);
  }
  families_.clear();
  db_.reset();
}

Result<void> RocksStore::check_format() {
  const auto found = get(kMeta, Bytes(keys::kFormatKey));
  if (!found) {
    return std::unexpected(found.error());
  }
  if (!*found) {
    fresh_ = options_.create && db_->GetLatestSequenceNumber() == 0;
    return fresh_ ? Result<void>() : cut_short();
  }
  const auto version = parse_number<std::uint32_t>(**found);
  if (!version || *version < keys::kFormat) {
    return fail(ErrorCode::kCorrupt, "{}: the format record is malformed", options_.path);
  }
  format_ = *version;
  return check_version(*version);
}

// If the verifier has not found every table intact, RocksDB checks them again and names the damage.
Result<void> RocksStore::check_tables() {
  if (!verifier_) {
    return {};
  }
  const auto status = verifier_->finish(*db_) ? rocksdb::Status::OK() : db_->VerifyChecksum();
  return status.ok() ? Result<void>() : failed(status, "checking " + options_.path);
}

Result<void> RocksStore::open_database() {
  env_->DeleteFile(at(keys::kCheckpointFile)).PermitUncheckedError();  // a crash may leave it
  auto opened = open_with(false);
  if (opened && format_ >= keys::kSplitFormat) {
    split_values_.enable();
    if (const auto status = split_values_.load(*walk(kData)); !status.ok()) {
      return failed(status, "reading the sizes of long values");
    }
  }
  return opened && format_ == 0 ? finish_creation() : opened;
}

// Cut short, it is begun anew at the next start, because the format's record comes last.
Result<void> RocksStore::finish_creation() {
  if (auto done = write_format_file(keys::kFormat); !done) {
    return done;
  }
  rocksdb::WriteBatch batch;
  batch.PutLogData(encode(mark_));
  batch.Put(families_[kMeta], Bytes(keys::kFormatKey), std::to_string(keys::kFormat));
  return write_synced(batch);
}

// Bases come from `meta`, entries from the write-ahead logs.
Result<void> RocksStore::load_logs() {
  if (auto loaded = load_log_bases(); !loaded) {
    return loaded;
  }
  for (const auto& [partition, extent] : extents_) {
    index_.begin_at(partition, extent.first());
  }
  for (const auto& [partition, log] : index_.logs()) {
    auto& extent = extents_[partition];
    for (auto index = extent.first(); index <= log.last(); index = index.next()) {
      if (index_.find(partition, index) == nullptr) {
        return fail(ErrorCode::kCorrupt, "{}: entry {} of partition {} is missing", options_.path,
                    index.value(), partition.value());
      }
      extent.last = index;
    }
  }
  return check_gap();
}

// Records that are missing between two write-ahead logs do no harm if nothing before them is
// needed: RocksDB does not always remove the oldest first.
Result<void> RocksStore::check_gap() {
  for (const auto& [number, file] : index_.files()) {
    const bool needed = number >= first_replayed_ || file.entries > 0;
    if (number < gap_before_ && needed) {
      return fail(ErrorCode::kCorrupt, "{}: records are missing before {}", options_.path,
                  log_path(gap_before_));
    }
  }
  return {};
}

Result<void> RocksStore::load_log_bases() {
  const auto iterator = walk(kMeta);
  for (iterator->Seek(Slice(&keys::kBasePrefix, 1));
       iterator->Valid() && iterator->key()[0] == keys::kBasePrefix; iterator->Next()) {
    const auto extent = keys::decode_base(view(iterator->value()));
    if (!extent) {
      return fail(ErrorCode::kCorrupt, "{}: a log's base is malformed", options_.path);
    }
    extents_[keys::partition_of(view(iterator->key()))] = *extent;
  }
  return iterator->status().ok() ? Result<void>() : failed(iterator->status(), "reading log bases");
}

// The first replayed record names the seal that had been flushed before it. If that one is missing,
// so is all the rest of what was flushed with it: RocksDB reads a manifest with a damaged end as a
// shorter one.
Result<void> RocksStore::check_seal() {
  if (replayed_seal_ != 0) {
    const auto sealed = get(kMeta, keys::seal_key(replayed_seal_));
    if (!sealed) {
      return std::unexpected(sealed.error());
    }
    if (!*sealed) {
      return fail(ErrorCode::kCorrupt, "{}: tables written before {} records are missing",
                  options_.path, replayed_seal_);
    }
  }
  const auto iterator = walk(kMeta);
  iterator->SeekForPrev(keys::seal_key(UINT64_MAX));
  if (iterator->Valid() && iterator->key()[0] == keys::kSealPrefix) {
    mark_.seal = big_endian<std::uint64_t>(view(iterator->key()).substr(1));
  }
  return iterator->status().ok() ? Result<void>() : failed(iterator->status(), "reading seals");
}

Result<std::unique_ptr<Store>> open_rocks(const RocksOptions& options) {
  auto store = std::make_unique<RocksStore>(options);
  if (auto opened = store->open(); !opened) {
    return std::unexpected(std::move(opened.error()));
  }
  return store;
}

}  // namespace kvorum::store
