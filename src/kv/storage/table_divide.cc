// Moves the keys of a table to those of a split's children. Rows stay at their addresses.
#include <utility>

#include "base/check.h"
#include "base/work_containers.h"
#include "kv/storage/table.h"

namespace kvorum::kv {

void Table::divide(std::span<const Part> parts, const std::function<std::size_t(Slot)>& part_of) {
  CHECK(is_clean() && undo_ == nullptr && feed_ == nullptr);
  for (std::uint16_t number = 0; number < kSlotCount; ++number) {
    if (const Slot slot(number); rows_.live_in(slot) > 0) {
      work::charge(work::kCompareNs);
      parts[part_of(slot)].table->rows_.take_slot(rows_, slot);
    }
  }
  for (const auto& [table, digest] : parts) {
    table->take_rows(*this);
    table->digest_ = digest;
    digest_ -= digest;
    table->last_id_ = last_id_;
    // These two are only upper limits, and exact ones would need each key's hash.
    table->long_keys_ = long_keys_;
    table->longest_value_ = longest_value_;
  }
  CHECK(digest_ == 0, "the children's digests do not add up to the parent's");
  parts.front().table->expired_ = std::exchange(expired_, 0);
  while (expiring_hashes_.size() > 0) {
    work::charge(work::kLookupNs);
    expiring_hashes_.move_first([&](ByteView key) -> ExpiringHashes& {
      return parts[part_of(slot_of(key))].table->expiring_hashes_;
    });
  }
}

void Table::take_rows(Table& from) {
  constexpr std::int64_t kRowNs = 40;  // the cache misses of a batch overlap
  std::vector<const Row*> batch;
  for (std::uint64_t position = 0; position < Rows::kEnd;) {
    rows_.count_taken(from.rows_, position, batch);
    for (const auto* const row : batch) {
      from.deadlines_.prefetch(*row);
    }
    for (const auto* const row : batch) {
      work::charge(kRowNs);
      deadlines_.take(from.deadlines_, *row);
      const auto* const collection = from.large(*row);
      logical_bytes_ += logical_bytes(*row, collection);
      queue_keys_ += may_be_queue(row->type()) ? 1 : 0;
      if (collection != nullptr) {
        work::charge(work::kKeyChangeNs);
        auto node = from.larges_.extract(collection->id());
        node.mapped().set_room(room_);
        keep(std::move(node.mapped()));
      }
    }
  }
  deadlines_.heapify();
}

}  // namespace kvorum::kv
