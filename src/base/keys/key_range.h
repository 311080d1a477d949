// Ranges of keys in byte order, and the pages in which KV.RANGE returns them.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "base/bytes.h"

namespace kvorum {

struct KeyRange {
  static KeyRange of_prefix(ByteView prefix);

  // Each of these can only narrow the range.
  void start_at(ByteView key);
  void start_after(ByteView key) { start_at(Bytes(key) + '\0'); }
  void end_before(ByteView key);
  void end_with(ByteView key) { end_before(Bytes(key) + '\0'); }

  bool empty() const { return high && low >= *high; }
  bool contains(ByteView key) const { return key >= low && (!high || key < *high); }
  bool ends_within(const KeyRange& other) const {
    return !other.high || (high && *high <= *other.high);
  }

  Bytes prefix;               // that all its keys share
  Bytes low;                  // inclusive
  std::optional<Bytes> high;  // exclusive; none: it has no upper limit
};

// The first keys of a range. It lacks none up to its cursor.
struct KeyPage {
  static constexpr std::size_t kMaxKeys = 4096;
  // A page ends with the key that reaches this size.
  static constexpr std::size_t kMaxBytes = std::size_t{512} << 10;

  // Sorts the keys, and keeps the first `count`.
  void cut(std::size_t count);
  // Adds the page of other partitions, up to the lower of the two cursors.
  void merge(KeyPage other, std::size_t count);

  std::vector<Bytes> keys;
  std::optional<Bytes> cursor;  // the next page begins after it; none: the range ends here
};

}  // namespace kvorum
