#include "store/rocks_quota.h"

#include <cerrno>
#include <memory>
#include <system_error>

namespace kvorum::store {
namespace {

constexpr std::chrono::seconds kProbeInterval(1);
constexpr std::uint64_t kFirstProbeBytes = std::uint64_t{1} << 20;
// With so much left, the quota is forgotten until a write fails again.
constexpr std::uint64_t kLastProbeBytes = std::uint64_t{128} << 20;

// RocksDB keeps only the text of the error number.
bool is_quota_error(const rocksdb::IOStatus& status) {
  return status.IsIOError() && status.ToString().ends_with(std::generic_category().message(EDQUOT));
}

}  // namespace

bool DiskQuota::explains(const rocksdb::IOStatus& status) {
  if (!is_quota_error(status)) {
    return false;
  }
  reached_ = true;
  return true;
}

std::optional<std::uint64_t> DiskQuota::left(rocksdb::FileSystem& system) {
  if (!reached_) {
    return std::nullopt;
  }
  const std::lock_guard lock(mutex_);
  if (const auto now = std::chrono::steady_clock::now(); now - probed_at_ >= kProbeInterval) {
    probed_at_ = now;
    left_ = probe(system);
    reached_ = left_.has_value();
  }
  return left_;
}

// Allocates a file of doubling size until that fails. Nothing is written to it.
std::optional<std::uint64_t> DiskQuota::probe(rocksdb::FileSystem& system) const {
  std::unique_ptr<rocksdb::FSWritableFile> file;
  auto status = system.NewWritableFile(probe_path_, {}, &file, nullptr);
  // Deleted while it is open, so that a crash leaves no space allocated.
  system.DeleteFile(probe_path_, {}, nullptr).PermitUncheckedError();
  std::uint64_t allocated = 0;
  for (auto size = kFirstProbeBytes; status.ok() && size <= kLastProbeBytes; size *= 2) {
    status = file->Allocate(0, size, {}, nullptr);
    allocated = status.ok() ? size : allocated;
  }
  if (file != nullptr) {
    file->Close({}, nullptr).PermitUncheckedError();
  }
  return is_quota_error(status) ? std::optional(allocated) : std::nullopt;
}

}  // namespace kvorum::store
