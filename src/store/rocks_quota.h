// A disk quota of the user or group, which statvfs() does not show: it becomes known when a write
// fails with EDQUOT.
#pragma once

#include <rocksdb/file_system.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>

namespace kvorum::store {

// Thread-safe.
class DiskQuota {
 public:
  explicit DiskQuota(const std::string& folder) : probe_path_(folder + "/QUOTA") {}

  // Whether the operation failed because of a quota. If so, left() measures the quota from now on.
  bool explains(const rocksdb::IOStatus& status);
  // At least so many bytes may still be written. Empty if no quota is near.
  std::optional<std::uint64_t> left(rocksdb::FileSystem& system);

 private:
  std::optional<std::uint64_t> probe(rocksdb::FileSystem& system) const;

  const std::string probe_path_;
  std::atomic<bool> reached_ = false;
  std::mutex mutex_;  // guards the last measurement
  std::optional<std::uint64_t> left_;
  std::chrono::steady_clock::time_point probed_at_;
};

}  // namespace kvorum::store
