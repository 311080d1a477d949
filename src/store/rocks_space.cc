// What the store does between writes to free disk space.
#include <algorithm>
#include <bit>
#include <utility>

#include "store/rocks_store.h"

namespace kvorum::store {
namespace {

// Write-ahead logs are removed at rotations, which nothing causes on an idle node. If the logs
// exceed their limit by this many rotations, the store rotates by itself, once per interval.
constexpr std::size_t kExcessRotations = 2;
constexpr std::chrono::seconds kIdleRotationInterval(2);

}  // namespace

int RocksStore::merged_files_usually() const {
  const auto partitions =
      std::bit_floor(std::clamp<std::size_t>(ingesters_.size(), 1, kMaxMergedFiles));
  return std::min(kMaxMergedFiles,
                  static_cast<int>(partitions) * (finds_rows_ ? kFindingFiles : kMergedFiles));
}

FreeSpace::Backlog RocksStore::backlog() const {
  return {merged_files_usually(), since_rotate_, reclaimer_ && reclaimer_->is_compacting(),
          finds_rows_ ? 0 : all_data_bytes_.load()};
}

void RocksStore::set_data_bytes(PartitionId partition, std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  all_data_bytes_ += bytes - std::exchange(data_bytes_[partition], bytes);
  if (bytes == 0) {
    data_bytes_.erase(partition);
  }
  if (all_data_bytes_ >= options_.lookup_data_bytes) {
    may_find_rows_ = true;
  }
}

Result<void> RocksStore::commit_with_drops(bool sync) {
  const auto& partitions = builder_.dropped_partitions();
  for (const auto partition : partitions) {
    reclaimer_->forget(partition);
  }
  const auto before = last_sequence_;
  auto done = commit(sync);
  for (const auto& drop : builder_.drops()) {
    if (done && std::ranges::count(partitions, drop.partition) == 0) {
      reclaimer_->on_dropped(drop, before);
    }
  }
  if (!partitions.empty()) {
    reclaimer_->on_dropped();
  }
  return done;
}

bool RocksStore::wants_rotation() const {
  return ingester_.wants_rotation() || (reclaimer_ && reclaimer_->wants_rotation());
}

// An error of a rotation stays, and the next write returns it.
Space RocksStore::space() {
  const bool has_excess_logs =
      index_.bytes() > max_log_bytes() + kExcessRotations * options_.rotate_bytes &&
      std::chrono::steady_clock::now() - rotated_at_ >= kIdleRotationInterval;
  if ((wants_rotation() || has_excess_logs) && !failed_ && !is_flushing()) {
    static_cast<void>(sync_log().and_then([this] { return rotate(); }));
  }
  auto space = free_space_.check();
  if (reclaimer_ && reclaimer_->is_kept_by_cursor()) {
    space.spare = 0;
  }
  if (space.low && !failed_) {
    reclaim_urgently();
  }
  return space;
}

// While space is low, clients cannot write enough for a rotation.
void RocksStore::reclaim_urgently() {
  const bool has_obsolete_logs = index_.bytes() > 2 * index_.live() + options_.rotate_bytes;
  // This removes those that were flushed. A running flush may be waiting for their space.
  if (has_obsolete_logs && (!move_old_entries() || !sync_log() || !remove_old_logs())) {
    return;
  }
  if (!is_flushing() && free_space_.reclaim(has_obsolete_logs)) {
    static_cast<void>(rotate());
  }
}

}  // namespace kvorum::store
