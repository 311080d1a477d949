#include "dynamo/merge/element_map.h"

#include <iterator>
#include <utility>

namespace kvorum::dynamo {
namespace {

constexpr std::size_t kMaxChunkBytes = 1024;  // unless it has only one pair
constexpr std::size_t kMinChunkBytes = kMaxChunkBytes / 4;
constexpr std::size_t kChunkSpareBytes = 96;
constexpr std::size_t kChunkNodeBytes = 128;  // of a tree node, with the allocator's overhead

struct PairPlace {
  std::size_t begin = 0;
  std::size_t end = 0;  // equals `begin` if the key is absent
  ByteView value;
};

PairPlace locate(ByteView chunk, ByteView key) {
  Reader reader(chunk);
  while (!reader.rest().empty()) {
    const std::size_t begin = chunk.size() - reader.rest().size();
    const int order = reader.bytes().compare(key);
    const ByteView value = reader.bytes();
    if (order == 0) {
      return {begin, chunk.size() - reader.rest().size(), value};
    }
    if (order > 0) {
      return {begin, begin, {}};
    }
  }
  return {chunk.size(), chunk.size(), {}};
}

std::size_t piece_bytes(ByteView piece) {
  std::size_t bytes = 1;
  for (auto size = piece.size(); size >= 0x80; size >>= 7) {
    ++bytes;
  }
  return bytes + piece.size();
}

char* write_piece(char* out, ByteView piece) {
  auto size = piece.size();
  for (; size >= 0x80; size >>= 7) {
    *out++ = static_cast<char>(size | 0x80);
  }
  *out++ = static_cast<char>(size);
  return out + piece.copy(out, piece.size());
}

// A string that grows by itself doubles its capacity.
void set_capacity(Bytes& chunk, std::size_t bytes) {
  Bytes resized;
  resized.reserve(bytes + kChunkSpareBytes);
  resized.append(chunk);
  chunk.swap(resized);
}

void put_pair(Bytes& chunk, const PairPlace& place, ByteView key, ByteView value) {
  const std::size_t old_bytes = place.end - place.begin;
  const std::size_t new_bytes = value.empty() ? 0 : piece_bytes(key) + piece_bytes(value);
  const std::size_t size = chunk.size() - old_bytes + new_bytes;
  if (size > chunk.capacity()) {
    set_capacity(chunk, size);
  }
  if (new_bytes != old_bytes) {
    chunk.replace(place.begin, old_bytes, new_bytes, '\0');
  }
  if (new_bytes != 0) {
    write_piece(write_piece(chunk.data() + place.begin, key), value);
  }
  if (new_bytes < old_bytes && chunk.capacity() > size + kMaxChunkBytes / 2) {
    set_capacity(chunk, size);
  }
}

}  // namespace

ByteView ElementMap::find(ByteView key) const {
  const auto next = rest_.upper_bound(key);
  return locate(next == rest_.begin() ? first_ : std::prev(next)->second, key).value;
}

void ElementMap::set(ByteView key, ByteView value) {
  const auto next = rest_.upper_bound(key);
  const auto at = next == rest_.begin() ? rest_.end() : std::prev(next);
  Bytes& chunk = at == rest_.end() ? first_ : at->second;
  const std::size_t before = chunk.size();
  count(chunk, -1);
  put_pair(chunk, locate(chunk, key), key, value);
  count(chunk, 1);
  if (chunk.size() > kMaxChunkBytes) {
    split(chunk);
  } else if (at != rest_.end() && chunk.size() < before && chunk.size() < kMinChunkBytes) {
    combine(at);
  }
}

void ElementMap::append(ByteView key, ByteView value) {
  Bytes* chunk = rest_.empty() ? &first_ : &rest_.rbegin()->second;
  if (!chunk->empty() && chunk->size() + key.size() + value.size() > kMaxChunkBytes * 3 / 4) {
    chunk = &add_chunk(key, {});
  }
  count(*chunk, -1);
  put_pair(*chunk, {chunk->size(), chunk->size(), {}}, key, value);
  count(*chunk, 1);
}

void ElementMap::assign(ByteView pairs) {
  if (pairs.size() <= kMaxChunkBytes) {
    first_ = pairs;
    bytes_ = pairs.size();
  } else {
    each_pair(pairs, [this](ByteView key, ByteView value) { append(key, value); });
  }
}

void ElementMap::clear() {
  rest_.clear();
  first_.clear();
  if (first_.capacity() > 2 * kMaxChunkBytes) {
    Bytes().swap(first_);
  }
  bytes_ = rest_memory_ = 0;
}

void ElementMap::encode(Bytes& out) const {
  out.reserve(out.size() + bytes_);
  out.append(first_);
  for (const auto& [bound, chunk] : rest_) {
    out.append(chunk);
  }
}

std::size_t ElementMap::memory_bytes() const { return first_.capacity() + rest_memory_; }

// Unsigned arithmetic, so that -1 subtracts.
void ElementMap::count(const Bytes& chunk, int sign) {
  bytes_ += static_cast<std::size_t>(sign) * chunk.size();
  rest_memory_ += &chunk == &first_ ? 0 : static_cast<std::size_t>(sign) * chunk.capacity();
}

Bytes& ElementMap::add_chunk(ByteView bound, ByteView pairs) {
  Bytes& chunk = rest_.emplace(bound, pairs).first->second;
  rest_memory_ += kChunkNodeBytes + bound.size();
  count(chunk, 1);
  return chunk;
}

// Splits before the first pair that ends after the middle, or after it if it is the first of all.
void ElementMap::split(Bytes& chunk) {
  Reader reader(chunk);
  while (!reader.rest().empty()) {
    const ByteView tail = reader.rest();
    const ByteView key = reader.bytes();
    reader.bytes();
    if (tail.size() < chunk.size() && reader.rest().size() < chunk.size() / 2) {
      add_chunk(key, tail);
      count(chunk, -1);
      chunk.resize(chunk.size() - tail.size());
      set_capacity(chunk, chunk.size());
      return count(chunk, 1);
    }
  }
}

void ElementMap::combine(Chunks::iterator at) {
  Bytes& previous = at == rest_.begin() ? first_ : std::prev(at)->second;
  const Bytes& chunk = at->second;
  if (!chunk.empty()) {
    if (previous.size() + chunk.size() > kMaxChunkBytes) {
      return;
    }
    count(previous, -1);
    set_capacity(previous, previous.size() + chunk.size());
    previous.append(chunk);
    count(previous, 1);
  }
  count(chunk, -1);
  rest_memory_ -= kChunkNodeBytes + at->first.size();
  rest_.erase(at);
}

}  // namespace kvorum::dynamo
