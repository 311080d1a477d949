#include "store/rocks_wal_files.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/parse.h"

namespace kvorum::store {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

constexpr std::size_t kBlockBytes = WalFileSystem::kBlockBytes;
// Larger appends would leave too much for the next sync to write.
constexpr std::size_t kMaxCachedBytes = std::size_t{32} << 10;

std::size_t whole_blocks(std::size_t bytes) {
  return (bytes + kBlockBytes - 1) / kBlockBytes * kBlockBytes;
}

using Blocks = WalFileSystem::Blocks;

ByteView file_name(ByteView path) { return path.substr(path.rfind('/') + 1); }

class ShortenedFile final : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  ShortenedFile(std::unique_ptr<rocksdb::FSSequentialFile> file, std::uint64_t bytes)
      : FSSequentialFileOwnerWrapper(std::move(file)), left_(bytes) {}

  IOStatus Read(std::size_t size, const IOOptions& options, Slice* result, char* room,
                IODebugContext* context) override {
    const auto status =
        target()->Read(std::min<std::uint64_t>(size, left_), options, result, room, context);
    left_ -= status.ok() ? result->size() : 0;
    return status;
  }
  IOStatus Skip(std::uint64_t bytes) override {
    const auto skipped = std::min(bytes, left_);
    left_ -= skipped;
    return target()->Skip(skipped);
  }

 private:
  std::uint64_t left_;
};

}  // namespace

// The last block is written again with each append until it is full.
class WalFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  // `cached` is the same file, opened with the page cache, or null. A sync of `file` covers it.
  WalFile(std::unique_ptr<rocksdb::FSWritableFile> file,
          std::unique_ptr<rocksdb::FSRandomRWFile> cached, std::uint32_t number,
          WalFileSystem& system)
      : FSWritableFileOwnerWrapper(std::move(file)),
        cached_(std::move(cached)),
        number_(number),
        system_(system) {
    system_.end_ = {number, 0};
  }

  // RocksDB is not to pad what it gives, nor to say where it goes.
  bool use_direct_io() const override { return false; }

  // The zeros need no sync of their own: the next one covers them, before anything relies on them.
  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* context) override {
    const auto begun = size_ % kBlockBytes;
    const auto used = begun + data.size();
    const auto bytes = whole_blocks(used);
    if (blocks_.size() < bytes) {
      Blocks larger(std::max(bytes, 2 * blocks_.size()));
      std::memcpy(larger.data(), blocks_.data(), begun);
      blocks_ = std::move(larger);
    }
    std::memcpy(blocks_.data() + begun, data.data(), data.size());
    std::memset(blocks_.data() + used, 0, bytes - used);
    auto status = write_blocks({blocks_.data(), bytes}, size_ - begun, options, context);
    if (!status.ok()) {
      return status;
    }
    size_ += data.size();
    if (system_.end_.file == number_) {
      system_.end_.bytes = size_;
    }
    const auto left = size_ % kBlockBytes;
    std::memmove(blocks_.data(), blocks_.data() + used - left, left);
    if (size_ > end_) {
      const auto from = whole_blocks(size_);
      const auto& zeros = system_.zeros_;
      const auto room = zeros.size() - from % zeros.size();
      status = target()->PositionedAppend({zeros.data(), room}, from, options, context);
      end_ = from + room;
    }
    return status;
  }
  IOStatus Append(const Slice& data, const IOOptions& options, const rocksdb::DataVerificationInfo&,
                  IODebugContext* context) override {
    return Append(data, options, context);
  }
  std::uint64_t GetFileSize(const IOOptions&, IODebugContext*) override { return size_; }
  void PrepareWrite(std::size_t, std::size_t, const IOOptions&, IODebugContext*) override {}
  IOStatus Close(const IOOptions& options, IODebugContext* context) override {
    const auto cut = target()->Truncate(size_, options, context);
    const auto closed = target()->Close(options, context);
    return cut.ok() ? closed : cut;
  }

 private:
  // A direct write over a dirty page writes that page first, so a synced append uses the cache too
  // if the one before has left its last block there. Only a direct write can wait for free space.
  IOStatus write_blocks(const Slice& blocks, std::uint64_t offset, const IOOptions& options,
                        IODebugContext* context) {
    const bool is_cached = cached_ != nullptr && (!system_.expects_sync_ || is_dirty_) &&
                           blocks.size() <= kMaxCachedBytes && offset + blocks.size() <= end_ &&
                           cached_->Write(offset, blocks, options, context).ok();
    is_dirty_ = is_cached && !system_.expects_sync_;
    return is_cached ? IOStatus::OK()
                     : target()->PositionedAppend(blocks, offset, options, context);
  }

  const std::unique_ptr<rocksdb::FSRandomRWFile> cached_;
  bool is_dirty_ = false;
  const std::uint32_t number_;
  WalFileSystem& system_;
  std::uint64_t size_ = 0;               // of what was appended
  std::uint64_t end_ = 0;                // of the zeros behind it
  Blocks blocks_ = Blocks(kBlockBytes);  // begins with what the last block has
};

WalFileSystem::WalFileSystem(const std::shared_ptr<rocksdb::FileSystem>& system, std::size_t step)
    : FileSystemWrapper(system), zeros_(whole_blocks(step)) {}

std::optional<std::uint32_t> wal_number(ByteView path) {
  constexpr ByteView kEnding = ".log";
  const auto name = file_name(path);
  return name.ends_with(kEnding)
             ? parse_number<std::uint32_t>(name.substr(0, name.size() - kEnding.size()))
             : std::nullopt;
}

IOStatus WalFileSystem::NewWritableFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSWritableFile>* file,
                                        IODebugContext* context) {
  const auto number = wal_number(name);
  if (!number) {
    return target()->NewWritableFile(name, options, file, context);
  }
  auto direct = options;
  direct.use_direct_writes = true;
  auto status = target()->NewWritableFile(name, direct, file, context);
  // Not every file system can: tmpfs, for one.
  if (!status.ok() || (*file)->GetRequiredBufferAlignment() > kBlockBytes) {
    status = target()->NewWritableFile(name, options, file, context);
  }
  if (status.ok()) {
    std::unique_ptr<rocksdb::FSRandomRWFile> cached;
    target()->NewRandomRWFile(name, options, &cached, context).PermitUncheckedError();
    *file = std::make_unique<WalFile>(std::move(*file), std::move(cached), *number, *this);
  }
  return status;
}

IOStatus WalFileSystem::NewSequentialFile(const std::string& name,
                                          const rocksdb::FileOptions& options,
                                          std::unique_ptr<rocksdb::FSSequentialFile>* file,
                                          IODebugContext* context) {
  auto status = target()->NewSequentialFile(name, options, file, context);
  const auto end = ends_.find(file_name(name));
  if (status.ok() && end != ends_.end()) {
    *file = std::make_unique<ShortenedFile>(std::move(*file), end->second);
  }
  return status;
}

void WalFileSystem::hide_tail(ByteView path, std::uint64_t end) {
  ends_[std::string(file_name(path))] = end;
}

IOStatus WalFileSystem::DeleteFile(const std::string& name, const IOOptions& options,
                                   IODebugContext* context) {
  const auto number = wal_number(name);
  if (!number) {
    return target()->DeleteFile(name, options, context);
  }
  const std::lock_guard lock(mutex_);
  unneeded_[*number] = name;
  return IOStatus::OK();
}

IOStatus WalFileSystem::remove(std::uint32_t number, bool& removed) {
  const std::lock_guard lock(mutex_);
  const auto found = unneeded_.find(number);
  removed = found != unneeded_.end();
  if (!removed) {
    return IOStatus::OK();
  }
  const auto path = std::move(found->second);
  unneeded_.erase(found);
  return target()->DeleteFile(path, {}, nullptr);
}

}  // namespace kvorum::store
