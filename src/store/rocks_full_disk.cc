#include "store/rocks_full_disk.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/bytes.h"

namespace kvorum::store {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

constexpr std::uint64_t kGivenBytes = std::uint64_t{1} << 20;  // to a write that finds no room
// Of the room that is held, tables leave this part: votes and deletions come first.
constexpr std::uint64_t kTableShare = 4;
constexpr std::chrono::milliseconds kLookAgain(100);  // while somebody waits for room
// A merge that writes no more finds room like a log: it may have no rows left to write, and
// RocksDB with its assertions on ends the process if such a one fails.
constexpr std::uint64_t kSmallMerge = std::uint64_t{64} << 10;
constexpr ByteView kStoppedMerge = "not enough disk space for a compaction";

}  // namespace

std::optional<std::uint64_t> free_bytes(const struct statvfs& figures) {
  if (figures.f_blocks == 0) {
    return std::nullopt;
  }
  const std::uint64_t unit = figures.f_frsize != 0 ? figures.f_frsize : figures.f_bsize;
  return unit * figures.f_bavail;
}

// Knows its size: what a write that failed left behind is written over by the next try.
class FullDiskFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  using Use = FullDiskFileSystem::Use;

  FullDiskFile(std::unique_ptr<rocksdb::FSWritableFile> file, FullDiskFileSystem& system, Use use)
      : FSWritableFileOwnerWrapper(std::move(file)), system_(system), use_(use) {}

  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* context) override {
    return PositionedAppend(data, size_, options, context);
  }
  IOStatus Append(const Slice& data, const IOOptions& options, const rocksdb::DataVerificationInfo&,
                  IODebugContext* context) override {
    return Append(data, options, context);
  }
  IOStatus PositionedAppend(const Slice& data, std::uint64_t offset, const IOOptions& options,
                            IODebugContext* context) override {
    const bool may_stop = use_ == Use::kMerge && offset + data.size() > kSmallMerge;
    if (may_stop && !system_.merge_fits(data.size())) {
      return system_.stop_merge();
    }
    auto status = target()->PositionedAppend(data, offset, options, context);
    if (use_ == Use::kNotes && system_.lacks_space(status)) {
      return IOStatus::OK();  // these are lost: the next ones stand in their place
    }
    while (system_.lacks_space(status) && !may_stop && system_.find_room(use_)) {
      status = target()->PositionedAppend(data, offset, options, context);
    }
    if (status.ok()) {
      size_ = offset + data.size();
      system_.merged_bytes_ += use_ == Use::kMerge ? data.size() : 0;
    }
    return system_.lacks_space(status) && may_stop ? system_.stop_merge() : status;
  }
  IOStatus Truncate(std::uint64_t size, const IOOptions& options,
                    IODebugContext* context) override {
    size_ = size;
    return target()->Truncate(size, options, context);
  }

 private:
  FullDiskFileSystem& system_;
  const Use use_;
  std::uint64_t size_ = 0;
};

FullDiskFileSystem::FullDiskFileSystem(const std::shared_ptr<rocksdb::FileSystem>& system,
                                       std::string folder, std::uint64_t reserve_bytes)
    : FileSystemWrapper(system),
      folder_(std::move(folder)),
      reserve_bytes_(reserve_bytes),
      quota_(folder_) {}

IOStatus FullDiskFileSystem::NewWritableFile(const std::string& name,
                                             const rocksdb::FileOptions& options,
                                             std::unique_ptr<rocksdb::FSWritableFile>* file,
                                             IODebugContext* context) {
  const auto use = use_of(name);
  auto status = target()->NewWritableFile(name, options, file, context);
  while (lacks_space(status) && use != Use::kNotes && find_room(use)) {
    status = target()->NewWritableFile(name, options, file, context);
  }
  if (status.ok()) {
    *file = std::make_unique<FullDiskFile>(std::move(*file), *this, use);
  }
  return status;
}

// RocksDB's notes for people. With its assertions on it ends the process at the second that finds
// no room, so they go through NewWritableFile(), too.
IOStatus FullDiskFileSystem::NewLogger(const std::string& name, const IOOptions& options,
                                       std::shared_ptr<rocksdb::Logger>* result,
                                       IODebugContext* context) {
  return target() == rocksdb::FileSystem::Default().get()
             ? FileSystem::NewLogger(name, options, result, context)
             : target()->NewLogger(name, options, result, context);
}

// RocksDB's own counts blocks in the wrong unit where f_frsize is another than f_bsize, and takes a
// file system that does not count any for a full one.
IOStatus FullDiskFileSystem::GetFreeSpace(const std::string& path, const IOOptions& options,
                                          std::uint64_t* bytes, IODebugContext* context) {
  if (target() != rocksdb::FileSystem::Default().get()) {
    return target()->GetFreeSpace(path, options, bytes, context);
  }
  struct statvfs figures = {};
  const auto found = ::statvfs(path.c_str(), &figures) == 0 ? free_bytes(figures) : std::nullopt;
  const auto quota = quota_.left(*target());
  *bytes = std::min(found.value_or(UINT64_MAX), quota.value_or(UINT64_MAX));
  return found || quota ? IOStatus::OK() : IOStatus::NotSupported("free space is not known");
}

void FullDiskFileSystem::begin_merge(const std::string& name) {
  const std::lock_guard lock(mutex_);
  merges_.insert(name);
}

FullDiskFileSystem::Use FullDiskFileSystem::use_of(const std::string& name) {
  const std::lock_guard lock(mutex_);
  if (merges_.erase(name) > 0) {
    return Use::kMerge;
  }
  return name.ends_with(".sst") ? Use::kTable : name.ends_with("/LOG") ? Use::kNotes : Use::kOther;
}

bool FullDiskFileSystem::merge_fits(std::uint64_t bytes) {
  std::uint64_t free = 0;
  const auto known = GetFreeSpace(folder_, {}, &free, nullptr);
  return !known.ok() || free >= reserve_bytes_ + bytes;
}

// RocksDB stops a merge for such an error, and begins it anew after a while. With its own error for
// a full disk it would stop more than that.
IOStatus FullDiskFileSystem::stop_merge() {
  merge_stopped_ = true;
  auto status = IOStatus::IOError(kStoppedMerge);
  status.SetRetryable(true);
  return status;
}

bool FullDiskFileSystem::is_stopped_merge(const rocksdb::Status& status) {
  return status.IsIOError() && status.getState() != nullptr && status.getState() == kStoppedMerge;
}

bool FullDiskFileSystem::find_room(Use use) {
  std::unique_lock lock(mutex_);
  if (given_up_) {
    return false;
  }
  if (!give(use == Use::kTable ? taken_ + to_hold_ / kTableShare : 0)) {
    wake_.wait_for(lock, kLookAgain, [this] { return given_up_; });
  }
  return true;
}

void FullDiskFileSystem::hold(std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  to_hold_ = bytes;
  std::uint64_t there = 0;
  target()->GetFileSize(held_name(), {}, &there, nullptr).PermitUncheckedError();
  held_ = there;
  if (there < bytes) {
    resize_held(bytes);
  }
}

bool FullDiskFileSystem::take(std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  taken_ = resize_held(held_ + bytes) ? bytes : 0;
  return taken_ > 0;
}

void FullDiskFileSystem::put_back() {
  const std::lock_guard lock(mutex_);
  if (std::exchange(taken_, 0) > 0 && held_ > to_hold_) {
    resize_held(to_hold_);
  }
}

// Some of what is held goes back to the disk, and is there for the write that lacks it.
bool FullDiskFileSystem::give(std::uint64_t least) {
  const std::uint64_t held = held_;
  return held > least && resize_held(std::max(least, held - std::min(held, kGivenBytes)));
}

// False: it is as large as before.
bool FullDiskFileSystem::resize_held(std::uint64_t to) {
  const std::uint64_t from = held_;
  std::unique_ptr<rocksdb::FSWritableFile> file;
  const bool exists = target()->FileExists(held_name(), {}, nullptr).ok();
  auto status = exists ? target()->ReopenWritableFile(held_name(), {}, &file, nullptr)
                       : target()->NewWritableFile(held_name(), {}, &file, nullptr);
  if (!status.ok()) {
    return false;
  }
  if (to > from) {
    status = file->Allocate(from, to - from, {}, nullptr);
    if (!status.ok() && !lacks_space(status)) {  // this file system can't; zeros take room, too
      status = file->PositionedAppend(std::string(to - from, '\0'), from, {}, nullptr);
    }
  }
  const auto cut = file->Truncate(status.ok() ? to : from, {}, nullptr);
  file->Close({}, nullptr).PermitUncheckedError();
  const bool done = status.ok() && cut.ok();
  held_ = done ? to : from;
  return done;
}

void FullDiskFileSystem::give_up() {
  {
    const std::lock_guard lock(mutex_);
    given_up_ = true;
  }
  wake_.notify_all();
}

}  // namespace kvorum::store
