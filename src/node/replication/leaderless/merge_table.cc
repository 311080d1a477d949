#include "node/replication/leaderless/merge_table.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>
#include <vector>

#include "base/work.h"
#include "node/replication/leaderless/merge_values.h"

namespace kvorum::node {

void MergeTable::load_all(const dynamo::MergeRecord& record, WallMs now) {
  work::charge_bytes(8 * record.bytes());  // counts towards the time limit of a script
  if (record.type() != dynamo::ValueType::kString) {
    return put(pack_elements(record), record);
  }
  const auto value = record.find({}, now).value_or(dynamo::ElementValue());
  Bytes storage;
  table_.put(table_.look(kKey), text_of(value, storage), Version(), record.deadline());
}

void MergeTable::load_named(const dynamo::MergeRecord& record, std::span<const ByteView> names) {
  put(pack_elements(record, names), record);
}

void MergeTable::put(const kv::Packed& elements, const dynamo::MergeRecord& record) {
  const auto spot = table_.look(kKey);
  if (table_.is_large(elements.bytes())) {
    table_.put(spot, table_.make_large(elements.elements()), Version(), record.deadline());
  } else {
    table_.put(spot, elements.bytes(), Version(), record.deadline(), elements.type());
  }
}

void MergeTable::clear() {
  if (const auto spot = table_.look(kKey); spot.row != nullptr) {
    table_.erase(spot);
  }
}

void MergeTable::refresh(const dynamo::MergeRecord& record) {
  const auto spot = table_.look(kKey);
  if (spot.row != nullptr && changed.empty() && !unlisted_) {
    return;
  }
  if (std::exchange(unlisted_, std::nullopt) || spot.row == nullptr ||
      table_.large(*spot.row) == nullptr) {
    load_all(record, {});
  } else {
    update(table_.change(spot), record);
    table_.changed(spot, Version());
  }
  changed.clear();
}

bool MergeTable::refresh_some(const dynamo::MergeRecord& record, std::size_t count) {
  const auto spot = table_.look(kKey);
  if (spot.row != nullptr && !unlisted_) {
    refresh(record);
    return true;
  }
  std::vector<Bytes> names;
  unlisted_ = record.list_names(unlisted_.value_or(""), count, names);
  while (names.empty() && unlisted_) {  // an update must not leave the collection empty
    unlisted_ = record.list_names(*unlisted_, count, names);
  }
  if (spot.row != nullptr) {
    std::ranges::move(names, std::back_inserter(changed));
    update(table_.change(spot), record);
    table_.changed(spot, Version());
  } else if (!names.empty()) {
    const auto first = pack_elements(record, std::vector<ByteView>(names.begin(), names.end()));
    table_.put(spot, table_.make_large(first.elements()), Version(), record.deadline());
  }
  changed.clear();
  return !unlisted_;
}

// Removes last, so that the collection is never empty.
void MergeTable::update(kv::Large& large, const dynamo::MergeRecord& record) const {
  std::vector<ByteView> removed;
  Bytes storage;
  for (const auto& name : changed) {
    const auto value = record.find(name);
    if (!value) {
      removed.emplace_back(name);
      continue;
    }
    const auto element = kv_element_of(large.type(), name, *value, storage);
    const auto old = large.find(name);
    if (!old) {
      large.add(element);
    } else if (kv::is_map(large.type())) {
      large.set_value(*old, element.value);
    } else if (std::bit_cast<std::uint64_t>(old->score) !=
               std::bit_cast<std::uint64_t>(element.score)) {
      large.set_score(*old, element.score);
    }
  }
  for (const auto name : removed) {
    if (const auto old = large.find(name)) {
      large.erase(*old);
    }
  }
}

void MergeTable::trim() {
  if (table_.has_large() || table_.logical_bytes() > table_.page_bytes()) {
    clear();
  }
  while (table_.free_some(SIZE_MAX)) {
  }
}

}  // namespace kvorum::node
