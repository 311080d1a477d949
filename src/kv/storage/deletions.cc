#include "kv/storage/deletions.h"

#include <algorithm>
#include <array>
#include <bit>

#include "base/checksum.h"
#include "base/codec.h"
#include "base/work_containers.h"
#include "kv/storage/rows.h"

namespace kvorum::kv {
namespace {

std::uint64_t hash_with_index(std::uint64_t value, Index index) {
  const auto bytes = std::bit_cast<std::array<char, 16>>(std::array{value, index.value()});
  return checksum({bytes.data(), bytes.size()});
}

}  // namespace

void Deletions::start_tracking() {
  if (!is_tracking()) {
    floor_ = entry_;
    dirty_ = true;
  }
}

void Deletions::record(std::uint64_t key_hash) {
  if (!is_tracking()) {
    return;
  }
  set(key_hash, entry_);
  if (by_age_.size() > kMaxKeys) {
    const auto [index, oldest] = *by_age_.begin();
    floor_ = std::max(floor_, index);
    set(oldest, Index());
  }
}

void Deletions::record_flush() {
  if (!is_tracking()) {
    return;
  }
  while (!by_age_.empty()) {
    set(by_age_.begin()->second, Index());
  }
  floor_ = entry_;
  dirty_ = true;
}

void Deletions::record_flush(const Rows& rows) {
  if (!is_tracking() || rows.live() > kMaxFlushedKeys) {
    return record_flush();
  }
  std::vector<const Row*> bucket;
  for (std::uint64_t position = 0; position < Rows::kEnd; bucket.clear()) {
    rows.next_bucket(position, bucket);
    for (const auto* row : bucket) {
      if (!row->gone()) {
        record(checksum(row->key()));
      }
    }
  }
  dirty_ = true;  // the stored record is dropped with the rows
}

bool Deletions::may_be_deleted_after(std::uint64_t key_hash, Index index) const {
  const auto found = by_hash_.find(key_hash);
  return !is_tracking() || floor_ > index || (found != by_hash_.end() && found->second > index);
}

std::uint64_t Deletions::digest() const {
  return is_tracking() ? hash_with_index(sum_, floor_) : 0;
}

bool Deletions::matches_digest() const {
  std::uint64_t sum = 0;
  for (const auto& [key_hash, index] : by_hash_) {  // tidy: allow pure, because it only sums
    sum += hash_with_index(key_hash, index);
  }
  return sum == sum_;
}

void Deletions::set(std::uint64_t key_hash, Index index) {
  const auto previous = exchange(key_hash, index);
  if (savepoints_ > 0) {
    undo_log_.emplace_back(previous, key_hash);
  }
  dirty_ = true;
}

Index Deletions::exchange(std::uint64_t key_hash, Index index) {
  const auto slot = by_hash_.try_emplace(key_hash).first;
  const auto previous = std::exchange(slot->second, index);
  if (previous != Index()) {
    by_age_.erase({previous, key_hash});
    sum_ -= hash_with_index(key_hash, previous);
  }
  if (index != Index()) {
    by_age_.emplace(index, key_hash);
    sum_ += hash_with_index(key_hash, index);
  } else {
    by_hash_.erase(slot);
  }
  return previous;
}

std::optional<Bytes> Deletions::take_dirty() {
  if (!std::exchange(dirty_, false) || !is_tracking()) {
    return std::nullopt;
  }
  Bytes stored;
  put_varint(stored, floor_.value());
  for (const auto& [index, key_hash] : by_age_) {
    put_varint(stored, index - floor_);
    put_fixed(stored, key_hash);
  }
  return stored;
}

bool Deletions::load(ByteView stored) {
  Reader reader(stored);
  floor_ = Index(reader.varint());
  while (!reader.rest().empty() && by_age_.size() < kMaxKeys) {
    const Index index(floor_.value() + reader.varint());
    exchange(reader.fixed<std::uint64_t>(), index);
  }
  return reader.done() && is_tracking();
}

Deletions::Savepoint::Savepoint(Deletions& deletions)
    : deletions_(deletions), undo_size_(deletions.undo_log_.size()), floor_(deletions.floor_) {
  ++deletions_.savepoints_;
}

Deletions::Savepoint::~Savepoint() {
  if (--deletions_.savepoints_ == 0) {
    deletions_.undo_log_ = std::vector<Deletion>();
  }
}

void Deletions::Savepoint::roll_back() {
  for (auto& log = deletions_.undo_log_; log.size() > undo_size_; log.pop_back()) {
    work::charge(work::kKeyChangeNs);
    deletions_.exchange(log.back().second, log.back().first);
  }
  deletions_.floor_ = floor_;
}

}  // namespace kvorum::kv
