// What the store does about a disk without space: RocksDB never hears of it. A write that finds no
// room takes some that was held beforehand, and waits for more where that is used up. A merge is
// stopped instead: it can begin anew.
#pragma once

#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>
#include <sys/statvfs.h>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "store/rocks_quota.h"

namespace kvorum::store {

// That any user may fill. On btrfs, f_bfree includes space that not even root can fill with data.
// Empty if the file system does not say: some report no blocks at all.
std::optional<std::uint64_t> free_bytes(const struct statvfs& figures);

class FullDiskFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  using IOStatus = rocksdb::IOStatus;

  // Merges leave `reserve_bytes` of the folder's disk free.
  FullDiskFileSystem(const std::shared_ptr<rocksdb::FileSystem>& system, std::string folder,
                     std::uint64_t reserve_bytes);

  const char* Name() const override { return "kvorum.FullDiskFileSystem"; }
  IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file,
                           rocksdb::IODebugContext* context) override;
  IOStatus NewLogger(const std::string& name, const rocksdb::IOOptions& options,
                     std::shared_ptr<rocksdb::Logger>* result,
                     rocksdb::IODebugContext* context) override;
  IOStatus GetFreeSpace(const std::string& path, const rocksdb::IOOptions& options,
                        std::uint64_t* bytes, rocksdb::IODebugContext* context) override;

  // Holds so much of the disk in a file, which may be there already. What was given to writes since
  // is taken back.
  void hold(std::uint64_t bytes);
  std::uint64_t held() const { return held_; }
  // Holds more, for one large write: processes that share a disk would else fill it with halves of
  // such writes, and wait for one another. False if there is no room. Until put_back().
  bool take(std::uint64_t bytes);
  void put_back();
  // Whoever waits for room fails from now on. Any thread.
  void give_up();

  // The file that RocksDB will open next under that name is a merge's.
  void begin_merge(const std::string& name);
  // What merges have written since one last ended. They free about as much when they end.
  std::uint64_t merged_bytes() const { return merged_bytes_; }
  void end_merge() { merged_bytes_ = 0; }
  // Whether the error is that of a merge which lacked room.
  static bool is_stopped_merge(const rocksdb::Status& status);
  // Whether a merge was stopped for lack of room since this was last asked.
  bool merge_stopped() { return merge_stopped_.exchange(false); }

 private:
  friend class FullDiskFile;

  enum class Use { kMerge, kTable, kNotes, kOther };

  Use use_of(const std::string& name);
  bool lacks_space(const IOStatus& status) { return status.IsNoSpace() || quota_.explains(status); }
  bool merge_fits(std::uint64_t bytes);
  IOStatus stop_merge();
  bool find_room(Use use);  // false: the write fails
  bool give(std::uint64_t least);
  bool resize_held(std::uint64_t to);
  std::string held_name() const { return folder_ + "/ROOM"; }

  const std::string folder_;
  const std::uint64_t reserve_bytes_;
  DiskQuota quota_;
  std::atomic<std::uint64_t> held_ = 0;
  std::atomic<std::uint64_t> merged_bytes_ = 0;
  std::atomic<bool> merge_stopped_ = false;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::uint64_t to_hold_ = 0;
  std::uint64_t taken_ = 0;  // beside that
  bool given_up_ = false;
  std::set<std::string> merges_;
};

// Tells such a file system which files are a merge's.
class MergeWatch final : public rocksdb::EventListener {
 public:
  explicit MergeWatch(std::shared_ptr<FullDiskFileSystem> files) : files_(std::move(files)) {}
  const char* Name() const override { return "kvorum.MergeWatch"; }
  void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& info) override {
    if (info.reason == rocksdb::TableFileCreationReason::kCompaction) {
      files_->begin_merge(info.file_path);
    }
  }
  void OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    files_->end_merge();
  }

 private:
  const std::shared_ptr<FullDiskFileSystem> files_;
};

}  // namespace kvorum::store
