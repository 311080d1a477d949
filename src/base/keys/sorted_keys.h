// A sorted set of keys that takes little more memory than their bytes: a tree of packed leaves.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "base/bytes.h"

namespace kvorum {

class SortedKeys {
 public:
  static constexpr std::size_t kLeafBytes = 1024;

  // Both ignore a key that is already present, or absent.
  void insert(ByteView key);
  void erase(ByteView key);

  // Visits the keys from `first` on, until `visit` returns false.
  void each(ByteView first, const std::function<bool(ByteView key)>& visit) const;

  // Keeps the keys from `first` on: at least `bytes` of them, and one more key. If it erases later
  // keys, it returns a string that separates them from those that it has kept.
  std::optional<Bytes> keep(ByteView first, std::size_t bytes);

  std::size_t memory_bytes() const { return memory_bytes_; }

 private:
  using Leaf = std::vector<char>;  // each key behind its length, ascending
  // By the lowest key that each may have. The first is at "", and always exists.
  using Leaves = std::map<Bytes, Leaf, std::less<>>;

  static std::size_t memory_of(const Leaves::value_type& leaf);
  Leaves::iterator leaf_of(ByteView key) { return std::prev(leaves_.upper_bound(key)); }
  void splice(Leaves::iterator leaf, std::size_t at, std::size_t erased, ByteView inserted);
  void split(Leaves::iterator leaf);
  Leaves::iterator remove(Leaves::iterator leaf);

  Leaves leaves_{{Bytes(), Leaf()}};
  std::size_t memory_bytes_ = 0;
};

}  // namespace kvorum
