#include "kv/storage/chunk_index.h"

#include <algorithm>
#include <cstring>

#include "kv/storage/chunks.h"

namespace kvorum::kv {
namespace {

// The stored size of an element with at least this many bytes. No other size has its bit.
constexpr std::uint8_t kLongElementSize = 0x80;

std::uint8_t index_tag(std::uint64_t hash) { return static_cast<std::uint8_t>(hash); }

std::uint8_t index_size(std::size_t bytes) {
  return static_cast<std::uint8_t>(std::min<std::size_t>(bytes, kLongElementSize));
}

}  // namespace

// Adds eight sizes at a time, in the 16-bit lanes of a word.
[[gnu::always_inline]] inline std::optional<std::size_t> ChunkIndex::sum_of_sizes(
    Span positions) const {
  constexpr std::uint64_t kLowBytes = 0x00ff00ff00ff00ff;
  constexpr std::uint64_t kEachLane = 0x0001000100010001;
  constexpr std::uint64_t kEachByte = 0x0101010101010101;
  std::size_t sum = 0;
  std::uint64_t bits = 0;
  const auto add = [&](std::uint64_t word) {
    sum += (((word + (word >> 8)) & kLowBytes) * kEachLane) >> 48;
    bits |= word;
  };
  std::uint64_t word = 0;
  auto at = size() + positions.first;
  const auto end = size() + positions.end;
  for (; end - at > sizeof word; at += sizeof word) {
    std::memcpy(&word, &bytes_[at], sizeof word);
    add(word);
  }
  if (at < end && end >= sizeof word) {  // the word that ends with the last size
    std::memcpy(&word, &bytes_[end - sizeof word], sizeof word);
    add(word >> 8 * (sizeof word - (end - at)));
  } else {
    for (; at < end; ++at) {
      add(bytes_[at]);
    }
  }
  return (bits & kLongElementSize * kEachByte) == 0 ? std::optional(sum) : std::nullopt;
}

ChunkIndex::ChunkIndex(Type type, ByteView elements) {
  if (is_sequence(type) || has_stream_layout(type)) {
    return;
  }
  std::size_t count = 0;
  for (std::size_t offset = 0; offset < elements.size(); ++count) {
    offset = decode_element(type, elements, offset).end;
  }
  bytes_.resize(2 * count);
  for (std::size_t i = 0, offset = 0; i < count; ++i) {
    const auto element = read_element(type, elements, offset);
    bytes_[i] = index_tag(order_of(element.name));
    bytes_[count + i] = index_size(element.end - offset);
    offset = element.end;
  }
}

std::optional<Element> ChunkIndex::find(Type type, ByteView elements, ByteView name,
                                        std::uint64_t hash) const {
  const auto* const tags = bytes_.data();
  for (std::size_t position = 0, offset = 0; position < size();) {
    // The C library compares 16 or more tags at once, with the processor's vector instructions.
    const auto* const match = static_cast<const std::uint8_t*>(
        std::memchr(tags + position, index_tag(hash), size() - position));
    if (match == nullptr) {
      break;
    }
    const auto candidate = static_cast<std::size_t>(match - tags);
    auto element =
        read_element(type, elements, skip(type, elements, offset, {position, candidate}));
    position = candidate + 1;
    offset = element.end;
    if (element.name == name) {
      element.begin = candidate;
      element.end = position;
      return element;
    }
  }
  return std::nullopt;
}

std::optional<Span> ChunkIndex::guess(std::uint64_t hash) const {
  const auto* const match = empty() ? nullptr : std::memchr(data(), index_tag(hash), size());
  if (match == nullptr) {
    return std::nullopt;
  }
  const auto position =
      static_cast<std::size_t>(static_cast<const std::uint8_t*>(match) - bytes_.data());
  const auto end = sum_of_sizes({0, position + 1});
  return end ? std::optional(Span{*end - bytes_[size() + position], *end}) : std::nullopt;
}

std::size_t ChunkIndex::skip_some(Type type, ByteView elements, std::size_t offset,
                                  Span positions) const {
  if (!empty()) {
    if (const auto sum = sum_of_sizes(positions)) {
      return offset + *sum;
    }
  }
  return skip_elements(type, elements, offset, positions.size());
}

void ChunkIndex::update(Type type, std::size_t position, bool removed, ByteView added) {
  if (empty()) {
    return;
  }
  const auto at = [this](std::size_t i) { return bytes_.begin() + static_cast<std::ptrdiff_t>(i); };
  const auto count = size();
  if (added.empty()) {
    if (removed) {
      bytes_.erase(at(count + position));
      bytes_.erase(at(position));
    }
    return;
  }
  if (!removed) {
    if (bytes_.capacity() < bytes_.size() + 2) {
      constexpr std::size_t kGrowthBytes = 16;  // doubling would waste memory in every chunk
      bytes_.reserve(bytes_.size() + kGrowthBytes);
    }
    bytes_.insert(at(count + position), std::uint8_t{0});
    bytes_.insert(at(position), std::uint8_t{0});
  }
  bytes_[position] = index_tag(order_of(read_element(type, added, 0).name));
  bytes_[size() + position] = index_size(added.size());
}

}  // namespace kvorum::kv
