// The large mergeable records of a table.
#include <utility>

#include "base/check.h"
#include "dynamo/merge/patch.h"
#include "dynamo/records/table.h"

namespace kvorum::dynamo {

ByteView Table::Item::row(Bytes& scratch) const {
  if (large == nullptr) {
    return packed;
  }
  scratch.clear();
  large->encode_row(scratch);
  return scratch;
}

Table::Item Table::item_of(const Slot& slot) const {
  Item item = slot.item();
  item.large = large_of(item.key);
  item.bytes += item.large != nullptr ? item.large->record.bytes() : 0;
  return item;
}

LargeRecord* Table::large_of(ByteView key) const {
  if (large_.empty()) {
    return nullptr;
  }
  const auto at = large_.find(key);
  return at != large_.end() ? at->second.get() : nullptr;
}

Context Table::context_of(const Item& item) const {
  if (item.cold) {
    return find(item.key)->context;
  }
  Reader reader(item.packed);
  Context context;
  CHECK(decode(reader, context));
  return context;
}

LargeRecord* Table::large(ByteView key) {
  LargeRecord* found = large_of(key);
  if (found != nullptr) {
    const auto place = look_up(key);
    use(leaves_[leaf_of(place.hash)].slots[place.at]);
  }
  return found;
}

const MergeRecord& Table::record(ByteView key, MergeRecord& scratch) const {
  if (const LargeRecord* found = large_of(key)) {
    return found->record;
  }
  if (const Row* row = find(key)) {
    scratch.load_own(*row);
  } else {
    scratch.clear();
  }
  return scratch;
}

LargeRecord& Table::make_large(ByteView key, MergeRecord&& record) {
  const auto place = look_up(key);
  Slot* slot = place.known ? &leaves_[leaf_of(place.hash)].slots[place.at] : nullptr;
  const bool is_written = slot != nullptr && slot->head().changed == 0;
  auto& large = large_[Bytes(key)];
  CHECK(large == nullptr);
  large = std::make_unique<LargeRecord>(std::move(record), is_written);
  if (slot != nullptr) {
    Row summary;
    unpack(*slot, summary);
    for (Sibling& sibling : summary.siblings) {
      sibling.value.clear();
    }
    repack(*slot, slot->head(), summary);
  }
  count_large(*large);
  return *large;
}

void Table::update_large(ByteView key, LargeRecord& large, bool changed) {
  large.record.to_row(found_, false);
  put(key, found_, changed, false);
  count_large(large);
}

void Table::count_large(LargeRecord& large) {
  const std::size_t memory = large.memory_bytes();
  add_memory(memory - std::exchange(large.counted_memory, memory));
  row_bytes_ += large.record.bytes() - std::exchange(large.counted_bytes, large.record.bytes());
}

void Table::drop_large(ByteView key) {
  if (const auto at = large_.find(key); at != large_.end()) {
    add_memory(0 - at->second->counted_memory);
    row_bytes_ -= at->second->counted_bytes;
    large_.erase(at);
  }
}

}  // namespace kvorum::dynamo
