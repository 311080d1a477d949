// The partitions of a keyspace, in the order of their numbers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>

#include "base/ids.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum {

class PartitionRange {
 public:
  class Iterator {
   public:
    using iterator_category = std::forward_iterator_tag;
    using value_type = PartitionId;
    using difference_type = std::ptrdiff_t;
    using pointer = const PartitionId*;
    using reference = PartitionId;

    explicit Iterator(PartitionId::rep id) : id_(id) {}
    PartitionId operator*() const { return PartitionId(id_); }
    Iterator& operator++() {
      ++id_;
      return *this;
    }
    friend bool operator==(const Iterator&, const Iterator&) = default;

   private:
    PartitionId::rep id_;
  };

  PartitionRange(PartitionId first, std::uint32_t count) : first_(first.value()), count_(count) {}
  Iterator begin() const { return Iterator(first_); }
  Iterator end() const { return Iterator(first_ + count_); }
  std::size_t size() const { return count_; }
  PartitionId operator[](std::uint32_t ordinal) const { return PartitionId(first_ + ordinal); }

 private:
  PartitionId::rep first_;
  std::uint32_t count_;
};

inline PartitionRange partitions_of(const Keyspace& keyspace) {
  return {keyspace.first_partition, keyspace.partitions};
}

// The partitions into which the keyspace's running split divides that one.
inline PartitionRange children_of(const Keyspace& keyspace, PartitionId parent) {
  const auto count = keyspace.split->partitions / keyspace.partitions;
  const auto offset = static_cast<std::uint32_t>(keyspace.ordinal(parent)) * count;
  return {PartitionId(keyspace.split->first_child.value() + offset), count};
}

// The current partitions with the keys of one that the keyspace has, or had before a split.
inline PartitionRange descendants_of(const Keyspace& keyspace, PartitionId id) {
  for (const auto& layout : keyspace.former_layouts) {
    if (layout.has(id)) {
      const auto count = keyspace.partitions / layout.partitions;
      return {partitions_of(keyspace)[(id.value() - layout.first.value()) * count], count};
    }
  }
  return {id, 1};
}

// The partition of that layout which had the keys of a current one.
inline PartitionId ancestor_of(const Keyspace& keyspace, PartitionId id,
                               const FormerLayout& layout) {
  const auto ordinal = keyspace.ordinal(id) / (keyspace.partitions / layout.partitions);
  return PartitionId(layout.first.value() + static_cast<PartitionId::rep>(ordinal));
}

// kSlotCount for the id after the keyspace's last partition.
inline std::uint32_t first_slot(const Keyspace& keyspace, PartitionId id) {
  const std::uint64_t ordinal = id.value() - keyspace.first_partition.value();
  return static_cast<std::uint32_t>((ordinal * kSlotCount + keyspace.partitions - 1) /
                                    keyspace.partitions);
}

// The upper bits of a SCAN cursor are its slot (kv/machine/machine.h).
inline constexpr int kCursorSlotShift = 48;
inline std::uint64_t first_cursor(Slot slot) {
  return std::uint64_t{slot.value()} << kCursorSlotShift;
}

}  // namespace kvorum
