#include "store/rocks_paced_files.h"

#include <fcntl.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "store/rocks_keys.h"

namespace kvorum::store {
namespace {

constexpr std::size_t kTableWriteBytes = std::size_t{32} << 10;
constexpr std::size_t kTableSyncBytes = std::size_t{256} << 10;

class PacedFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  // Without a pacer, the caller pauses.
  PacedFile(std::unique_ptr<rocksdb::FSWritableFile> file, const TablePacer* pacer)
      : FSWritableFileOwnerWrapper(std::move(file)), pacer_(pacer) {}

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* context) override {
    auto status = rocksdb::IOStatus::OK();
    for (std::size_t done = 0; status.ok() && done < data.size();) {
      const auto size = std::min(data.size() - done, kTableSyncBytes);
      status = target()->Append({data.data() + done, size}, options, context);
      done += size;
      written_ += size;
      if (status.ok() && written_ - synced_ >= kTableSyncBytes) {
        status = target()->RangeSync(synced_, kTableSyncBytes, options, context);
        synced_ += kTableSyncBytes;
      }
      if (pacer_ != nullptr) {
        const bool compacts = GetIOPriority() == rocksdb::Env::IO_LOW;
        pacer_->pause(compacts ? TablePacer::Work::kCompaction : TablePacer::Work::kFlush);
      }
    }
    return status;
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo& /*checksum*/,
                           rocksdb::IODebugContext* context) override {
    return Append(data, options, context);
  }
  // Preallocated space that is not used would be freed again, which commits the journal.
  void PrepareWrite(std::size_t /*offset*/, std::size_t /*size*/,
                    const rocksdb::IOOptions& /*options*/,
                    rocksdb::IODebugContext* /*context*/) override {}

 private:
  const TablePacer* pacer_;
  std::uint64_t written_ = 0;
  std::uint64_t synced_ = 0;
};

}  // namespace

rocksdb::IOStatus PacedFileSystem::NewWritableFile(const std::string& name,
                                                   const rocksdb::FileOptions& options,
                                                   std::unique_ptr<rocksdb::FSWritableFile>* file,
                                                   rocksdb::IODebugContext* context) {
  auto status = target()->NewWritableFile(name, options, file, context);
  const bool is_checkpoint = name.ends_with(rocks_keys::kCheckpointFile);
  if (status.ok() && (is_checkpoint || name.ends_with(".sst"))) {
    *file = std::make_unique<PacedFile>(std::move(*file), is_checkpoint ? nullptr : &pacer_);
  }
  return status;
}

rocksdb::IOStatus PacedFileSystem::DeleteFile(const std::string& name,
                                              const rocksdb::IOOptions& options,
                                              rocksdb::IODebugContext* context) {
  const bool is_large = name.ends_with(".sst") || name.ends_with(".log");
  const int descriptor = is_large ? ::open(name.c_str(), O_WRONLY | O_CLOEXEC) : -1;
  auto status = target()->DeleteFile(name, options, context);
  if (descriptor >= 0) {
    shrinker_.add(descriptor);
  }
  return status;
}

rocksdb::FileOptions PacedFileSystem::OptimizeForCompactionTableWrite(
    const rocksdb::FileOptions& options, const rocksdb::ImmutableDBOptions& database) const {
  return for_table(target()->OptimizeForCompactionTableWrite(options, database));
}

rocksdb::FileOptions PacedFileSystem::for_table(rocksdb::FileOptions options) {
  options.writable_file_max_buffer_size = kTableWriteBytes;
  options.strict_bytes_per_sync = true;  // a step waits until the previous one is written
  return options;
}

}  // namespace kvorum::store
