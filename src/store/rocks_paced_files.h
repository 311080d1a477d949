// Writes table files in small steps, each of which goes to the device at once. A log sync then
// never finds much in the device's queue or cache. Deletes files in small steps as well.
#pragma once

#include <rocksdb/compaction_filter.h>
#include <rocksdb/file_system.h>

#include <chrono>
#include <memory>
#include <string>
#include <thread>

#include "store/file_shrinker.h"
#include "store/store.h"
#include "store/table_pacer.h"

namespace kvorum::store {

class PacedFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  PacedFileSystem(const std::shared_ptr<rocksdb::FileSystem>& system, const TablePacer& pacer)
      : FileSystemWrapper(system), pacer_(pacer) {}

  const char* Name() const override { return "kvorum.PacedFileSystem"; }
  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* context) override;
  // RocksDB copies an ingested table only if links are reported as not supported. Linux reports
  // EPERM.
  rocksdb::IOStatus LinkFile(const std::string& from, const std::string& to,
                             const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* context) override {
    auto status = target()->LinkFile(from, to, options, context);
    return status.ok() || status.IsNoSpace() ? status
                                             : rocksdb::IOStatus::NotSupported(status.ToString());
  }
  rocksdb::IOStatus DeleteFile(const std::string& name, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* context) override;
  // RocksDB uses the result for flushes as well.
  rocksdb::FileOptions OptimizeForCompactionTableWrite(
      const rocksdb::FileOptions& options,
      const rocksdb::ImmutableDBOptions& database) const override;

  // The options with which a table must be written.
  static rocksdb::FileOptions for_table(rocksdb::FileOptions options);

 private:
  const TablePacer& pacer_;
  FileShrinker shrinker_{pacer_};
};

// Keeps every record. It pauses a compaction that drops most of its input, and so writes little.
// While a partition is being loaded, it leaves the processors and the disk to that.
class CompactionPauses final : public rocksdb::CompactionFilter {
 public:
  CompactionPauses(const TablePacer& pacer, const LoadProgress& load)
      : pacer_(pacer), load_(load) {}

  const char* Name() const override { return "kvorum.CompactionPauses"; }
  bool Filter(int /*level*/, const rocksdb::Slice& /*key*/, const rocksdb::Slice& /*value*/,
              std::string* /*new_value*/, bool* /*changed*/) const override {
    while (load_.cursors > 0) {
      std::this_thread::sleep_for(kLoadPoll);
    }
    pacer_.pause(TablePacer::Work::kCompaction);
    return false;
  }

 private:
  static constexpr std::chrono::milliseconds kLoadPoll{20};

  const TablePacer& pacer_;
  const LoadProgress& load_;
};

}  // namespace kvorum::store
