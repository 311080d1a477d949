// Finds an element in a chunk of a hash, set or sorted set without decoding the elements before it.
//
// For each element it keeps two bytes: a tag, which is the low byte of the hash of its name, and
// its size. The index exists only in memory, and depends only on the chunk's elements.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "kv/storage/packed.h"

namespace kvorum::kv {

// Every `elements` argument is the content of the indexed chunk.
class ChunkIndex {
 public:
  ChunkIndex() = default;
  // Stays empty for lists and sorted maps.
  ChunkIndex(Type type, ByteView elements);

  std::size_t size() const { return bytes_.size() / 2; }
  bool empty() const { return bytes_.empty(); }
  const void* data() const { return bytes_.data(); }
  std::size_t memory_bytes() const { return bytes_.size(); }

  // `hash` is order_of(name). The result's begin and end are positions, not offsets.
  std::optional<Element> find(Type type, ByteView elements, ByteView name,
                              std::uint64_t hash) const;
  // The bytes of the first element that may have this hash, without reading the chunk. Empty if
  // there is none, or if long elements hide its offset.
  std::optional<Span> guess(std::uint64_t hash) const;
  // The offset after the elements at `positions`, of which the first starts at `offset`. An empty
  // index decodes them.
  std::size_t skip(Type type, ByteView elements, std::size_t offset, Span positions) const {
    return positions.size() == 0 ? offset : skip_some(type, elements, offset, positions);
  }

  // Records a change to one element. If `added` is not empty, it is the packed element that is now
  // at `position`. An empty index stays empty.
  void update(Type type, std::size_t position, bool removed, ByteView added);

 private:
  // Empty if one of the elements is long.
  std::optional<std::size_t> sum_of_sizes(Span positions) const;
  std::size_t skip_some(Type type, ByteView elements, std::size_t offset, Span positions) const;

  // All tags, then all sizes.
  std::vector<std::uint8_t> bytes_;
};

}  // namespace kvorum::kv
