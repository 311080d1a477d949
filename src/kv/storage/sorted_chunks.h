// Chunks as an ordered map: elements of kSortedMapChunk, sorted by their names, which are not
// empty.
//
// In a trial, the elements of a cold chunk read as empty names with empty values. Results are then
// wrong, but every function stays within the sequence.
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "base/work.h"
#include "kv/storage/chunks.h"

namespace kvorum::kv::sorted_chunks {

inline constexpr std::int64_t kVisitNs = 100;

// The number of names below `name`.
std::size_t rank(const Chunks& map, ByteView name);
// The positions of the names from `first` to `last`, both included.
Span between(const Chunks& map, ByteView first, ByteView last);
std::optional<ByteView> find(const Chunks& map, ByteView name);
Element at(const Chunks& map, std::size_t position);

// Both return the previous value.
std::optional<Bytes> put(Chunks& map, ByteView name, ByteView value);
std::optional<Bytes> erase(Chunks& map, ByteView name);
// Erases `from`, and puts `to` with an empty value. That takes one change if no name is between.
void replace_name(Chunks& map, ByteView from, ByteView to);
// Adds packed elements in ascending order. The map has no name from their first to their last.
void insert(Chunks& map, ByteView elements);
// Reads only the chunks at both ends.
void erase(Chunks& map, Span positions);

// Calls visit(element) in ascending order. The map must not change meanwhile.
template <class Visit>
void each(const Chunks& map, Span positions, const Visit& visit) {
  const auto end = std::min<std::size_t>(positions.end, map.size());
  for (auto position = positions.first; position < end;) {
    const auto part = map.part(position);
    work::charge_bytes(part.bytes.size());
    auto offset = skip_elements(kSortedMapChunk, part.bytes, 0, position - part.first);
    for (; position < end && offset < part.bytes.size(); ++position) {
      auto element = read_element(kSortedMapChunk, part.bytes, offset);
      offset = element.end;
      work::charge(kVisitNs);
      visit(element);
    }
  }
}

template <class Visit>
void each_reversed(const Chunks& map, Span positions, const Visit& visit) {
  std::vector<Element> chunk;
  while (positions.size() > 0) {
    const auto first = std::max<std::size_t>(map.part(positions.end - 1).first, positions.first);
    chunk.clear();
    chunk.reserve(positions.end - first);
    each(map, {first, positions.end}, [&](const Element& element) { chunk.push_back(element); });
    std::for_each(chunk.rbegin(), chunk.rend(), visit);
    positions.end = first;
  }
}

}  // namespace kvorum::kv::sorted_chunks
