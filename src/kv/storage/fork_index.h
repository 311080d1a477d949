// Finds a child of a fork (kv/storage/chunks.h) without reading the fork's branches.
//
// For each child it keeps the order of its first element and its position, in 16 adjacent bytes. A
// search therefore reads a few cache lines, and adds up no counts. The index exists only in memory.
// It is empty in a list, which has no order to search by and is mostly used at its ends.
//
// Invariant: except in a list, there is one entry per child, and first() and preceding() agree with
// the children's sums. Chunks::write() checks it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>

#include "base/bytes.h"

namespace kvorum::kv {

// Borrows the buffer that holds the entries. A search needs at least one entry.
class ForkIndex {
 public:
  struct Entry {
    std::uint64_t first = 0;
    // Only differences between positions count, modulo 2^64. A change can therefore move the
    // entries on its shorter side, and takes constant time at both ends of a queue.
    std::uint64_t position = 0;
  };

  explicit ForkIndex(ByteView entries) : entries_(entries) {}

  bool empty() const { return entries_.empty(); }
  std::size_t size() const { return entries_.size() / sizeof(Entry); }
  std::uint64_t first(std::size_t child) const { return entry(child).first; }
  // The number of elements under the children before this one.
  std::uint64_t preceding(std::size_t child) const {
    return entry(child).position - entry(0).position;
  }

  // The last child whose first order is not above this one, or the first child.
  std::size_t by_order(std::uint64_t order) const {
    return last_accepted([order](const Entry& each) { return each.first <= order; });
  }
  // The child that holds the last of the first `count` elements, or the first child.
  std::size_t by_count(std::uint64_t count) const {
    if (const auto last = size() - 1; last == 0 || preceding(last) < count) {
      return last;
    }
    if (count <= preceding(1)) {
      return 0;
    }
    const auto origin = entry(0).position;
    return last_accepted([=](const Entry& each) { return each.position - origin < count; });
  }

  static void set(Bytes& entries, std::size_t child, const Entry& entry) {
    std::memcpy(entries.data() + child * sizeof entry, &entry, sizeof entry);
  }
  // Records that a child has `growth` more elements, modulo 2^64, and begins with `first`.
  static void update(Bytes& entries, std::size_t child, std::uint64_t first, std::uint64_t growth) {
    const ForkIndex index(entries);
    set(entries, child, {first, index.entry(child).position});
    if (growth == 0) {
      return;
    }
    const bool moves_front = 2 * child < index.size();
    const auto shift = moves_front ? -growth : growth;
    auto* const data = entries.data();
    const auto end = moves_front ? child + 1 : index.size();
    for (auto i = moves_front ? 0 : child + 1; i < end; ++i) {
      const auto position = index.entry(i).position + shift;
      std::memcpy(data + i * sizeof(Entry) + offsetof(Entry, position), &position, sizeof position);
    }
  }

 private:
  Entry entry(std::size_t child) const {
    Entry result;
    std::memcpy(&result, entries_.data() + child * sizeof result, sizeof result);
    return result;
  }

  // A binary search without jumps, since the processor cannot predict its comparisons.
  template <class Accepts>
  std::size_t last_accepted(const Accepts& accepts) const {
    std::size_t child = 0;
    for (auto count = size(); count > 1; count -= count / 2) {
      const auto middle = child + count / 2;
      child = accepts(entry(middle)) ? middle : child;
    }
    return child;
  }

  ByteView entries_;
};

}  // namespace kvorum::kv
