// Moves old log entries into the current write-ahead log (WAL).
//
// A WAL stays while an earlier one does, so that a truncated or replaced entry is never replayed
// without its successor. One entry of an idle partition would therefore keep all later WALs.
// Each rotation plans which entries to move, the following writes move them in small steps, and the
// next rotation moves the rest. Its sync covers the copies before any old file is removed.
#include <algorithm>
#include <vector>

#include "store/rocks_store.h"

namespace kvorum::store {
namespace {

// Nothing is moved while the WALs fit in this many rotations plus twice their live entries.
constexpr std::size_t kSpareRotates = 4;
constexpr std::size_t kMaxMoveBytes = std::size_t{1} << 20;  // in one record
constexpr std::size_t kMoveStepsPerRotation = 256;
constexpr std::size_t kMovedPerWrittenByte = 2;

}  // namespace

std::uint64_t RocksStore::max_log_bytes() const {
  return (free_space_.is_low() ? 1 : kSpareRotates) * options_.rotate_bytes + 2 * index_.live();
}

void RocksStore::plan_move() {
  auto bytes = index_.bytes();
  const auto most = max_log_bytes();
  std::uint64_t moved = 0;
  std::uint32_t through = 0;
  for (const auto& [number, file] : index_.files()) {
    if (bytes <= most || moved > options_.rotate_bytes / 2 ||
        number == environment_.files().end().file) {
      break;
    }
    bytes -= file.bytes;
    moved += file.live;
    through = number;
  }
  move_ = {};
  if (moved > 0) {
    move_.entries = index_.entries_through(through);
  }
}

// The copies free no space until the rotation, so they wait for it if space is scarce.
Result<void> RocksStore::continue_move() {
  const auto due = kMovedPerWrittenByte * since_rotate_;
  if (move_.is_done() || due <= move_.bytes + options_.rotate_bytes / kMoveStepsPerRotation ||
      free_space_.is_scarce(options_.rotate_bytes)) {
    return {};
  }
  // They take no room in a memtable, so they do not bring the rotation forward.
  const auto written = since_rotate_;
  auto done = move_next(std::min(due - move_.bytes, kMaxMoveBytes));
  free_space_.on_written(since_rotate_ - written);
  since_rotate_ = written;
  return done;
}

// It may use the disk's reserve, because it frees more than it writes.
Result<void> RocksStore::move_old_entries() {
  if (free_space_.is_low() || move_.entries.empty()) {
    plan_move();
  }
  Result<void> done;
  while (done && !move_.is_done()) {
    done = move_next(kMaxMoveBytes);
  }
  return done;
}

Result<void> RocksStore::move_next(std::size_t max_bytes) {
  std::vector<Stored> stored;
  std::vector<PartitionId> owners;
  for (const auto end = move_.bytes + max_bytes; !move_.is_done() && move_.bytes < end;) {
    const auto& entry = move_.entries[move_.next++];
    const auto* const place = index_.find(entry.partition, entry.index);
    if (place == nullptr || place->file != entry.place.file) {
      continue;  // removed or replaced since the plan
    }
    const std::lock_guard lock(mutex_);
    const auto file = log_file(place->file);
    if (!file) {
      failed_ = file.error();
      return std::unexpected(file.error());
    }
    stored.push_back({*file, entry.index, *place});
    owners.push_back(entry.partition);
    move_.bytes += place->size;
  }
  if (stored.empty()) {
    return {};
  }
  builder_.begin(extents_, families_, mark_);
  auto read = visit_entries(stored, [&](std::size_t which, ByteView entry, const Entry&) {
    builder_.put_entry(owners[which], entry);
  });
  if (!read) {
    failed_ = read.error();
    return read;
  }
  builder_.finish();
  return commit(false);
}

}  // namespace kvorum::store
