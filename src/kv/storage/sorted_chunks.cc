#include "kv/storage/sorted_chunks.h"

namespace kvorum::kv::sorted_chunks {
namespace {

constexpr std::int64_t kSearchNs = 1000;

struct Location {
  std::size_t position = 0;  // where the name is or belongs
  std::optional<ByteView> value = std::nullopt;
  bool cold = false;
};

// Skipping an element costs much less than comparing it, so it first goes in growing strides.
Location locate_in(const Chunks::Part& chunk, ByteView name) {
  constexpr std::size_t kMaxStride = 8;
  Location location{chunk.first};
  std::size_t offset = 0;
  for (std::size_t stride = 2;; stride = std::min(2 * stride, kMaxStride)) {
    const auto ahead = skip_elements(kSortedMapChunk, chunk.bytes, offset, stride);
    const auto other = ahead < chunk.bytes.size()
                           ? decode_element(kSortedMapChunk, chunk.bytes, ahead).name
                           : ByteView();
    if (other.empty() || other > name) {
      break;
    }
    offset = ahead;
    location.position += stride;
  }
  for (; offset < chunk.bytes.size(); ++location.position) {
    auto element = decode_element(kSortedMapChunk, chunk.bytes, offset);
    location.cold = element.name.empty();
    if (const auto order = element.name.compare(name); location.cold || order >= 0) {
      location.value = order == 0 ? std::optional(element.value) : std::nullopt;
      break;
    }
    offset = element.end;
  }
  return location;
}

Location locate(const Chunks& map, ByteView name) {
  work::charge(kSearchNs);
  const auto order = prefix_order_of(name);
  if (map.size() == 0 || (order <= map.sums().first && name < map.first_name())) {
    return {};
  }
  return locate_in(
      map.last_from(order, [name](const Element& first) { return first.name <= name; }), name);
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

void replace_name(Chunks& map, ByteView from, ByteView to) {
  const auto source = locate(map, from);
  const auto target = locate(map, to);
  if (!source.value || target.value || target.cold) {
    erase(map, from);
    put(map, to, {});
    return;
  }
  const PackedElement packed(kSortedMapChunk, {to, {}});
  const auto position = target.position - (target.position > source.position ? 1 : 0);
  if (position == source.position) {
    return map.replace(position, packed.bytes());
  }
  map.erase(source.position, 1);
  map.insert(position, packed.bytes());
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
