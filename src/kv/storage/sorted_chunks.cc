#include "kv/storage/sorted_chunks.h"

namespace kvorum::kv::sorted_chunks {
namespace {

constexpr std::int64_t kSearchNs = 1000;

struct Location {
  std::size_t position = 0;  // where the name is or belongs
  std::optional<ByteView> value = std::nullopt;
  bool cold = false;
};

Location locate(const Chunks& map, ByteView name) {
  work::charge(kSearchNs);
  if (map.size() == 0 || name < map.first_name()) {
    return {};
  }
  const auto chunk =
      map.last_from(std::nullopt, [name](const Element& first) { return first.name <= name; });
  Location location{chunk.first};
  for (std::size_t offset = 0; offset < chunk.bytes.size(); ++location.position) {
    const auto element = read_element(kSortedMapChunk, chunk.bytes, offset);
    location.cold = element.name.empty();
    if (location.cold || element.name >= name) {
      location.value = element.name == name ? std::optional(element.value) : std::nullopt;
      break;
    }
    offset = element.end;
  }
  return location;
}

}  // namespace

std::size_t rank(const Chunks& map, ByteView name) { return locate(map, name).position; }

Span between(const Chunks& map, ByteView first, ByteView last) {
  const auto begin = rank(map, first);
  const auto end = locate(map, last);
  return {begin, std::max(begin, end.position + (end.value ? 1 : 0))};
}

std::optional<ByteView> find(const Chunks& map, ByteView name) { return locate(map, name).value; }

Element at(const Chunks& map, std::size_t position) {
  Element found;
  each(map, {position, position + 1}, [&](const Element& element) { found = element; });
  return found;
}

std::optional<Bytes> put(Chunks& map, ByteView name, ByteView value) {
  const auto location = locate(map, name);
  std::optional<Bytes> previous(location.value);
  // An edit of a cold chunk would lose its first name, and mislead the rest of the trial.
  if (location.cold || location.value == value) {
    return previous;
  }
  const PackedElement packed(kSortedMapChunk, {name, value});
  const auto element = packed.bytes();
  previous ? map.replace(location.position, element) : map.insert(location.position, element);
  return previous;
}

std::optional<Bytes> erase(Chunks& map, ByteView name) {
  const auto location = locate(map, name);
  std::optional<Bytes> previous(location.value);
  map.erase(location.position, previous ? 1 : 0);
  return previous;
}

void insert(Chunks& map, ByteView elements) {
  if (const auto location = locate(map, read_element(kSortedMapChunk, elements, 0).name);
      !location.cold) {
    map.insert(location.position, elements);
  }
}

void erase(Chunks& map, Span positions) { map.erase(positions.first, positions.size()); }

}  // namespace kvorum::kv::sorted_chunks

namespace kvorum::kv {

Chunks::NextChunk Chunks::next_chunk(ByteView name) const {
  work::charge(sorted_chunks::kSearchNs);
  // Unlike first_of(), it does not report the element's value as work.
  const auto name_of = [](const Branch& branch, unsigned height) {
    const auto* chunk = &branch;
    for (; height > 0; --height) {
      chunk = &chunk->node->branches.front();
    }
    return Reader(chunk->node->bytes).bytes();
  };
  NextChunk next;
  if (size() == 0) {
    return next;
  }
  const Branch* at = &top_;
  for (auto height = height_; height > 0; --height) {
    const auto& branches = at->node->branches;
    const auto after =
        std::partition_point(branches.begin() + 1, branches.end(),
                             [&](const Branch& one) { return name_of(one, height - 1) <= name; });
    if (after != branches.end()) {
      next.first_name = name_of(*after, height - 1);
    }
    for (at = branches.data(); at != &*(after - 1); ++at) {
      next.place += at->sums.elements;
    }
  }
  const auto first = name_of(*at, 0);
  return first >= name ? NextChunk{next.place, first}
                       : NextChunk{next.place + at->sums.elements, next.first_name};
}

}  // namespace kvorum::kv
