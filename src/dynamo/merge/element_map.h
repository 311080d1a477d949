// A sorted map of byte strings, packed into chunks. A change rewrites one chunk.
#pragma once

#include <cstddef>
#include <functional>
#include <iterator>
#include <map>

#include "base/bytes.h"
#include "base/codec.h"

namespace kvorum::dynamo {

class ElementMap {
 public:
  class Cursor;

  // Empty if the key is absent. Valid until the next change.
  ByteView find(ByteView key) const;
  // An empty value erases the key. Neither argument may point into the map.
  void set(ByteView key, ByteView value);
  // The key must be above all others.
  void append(ByteView key, ByteView value);
  // Of an empty map: takes what encode() wrote.
  void assign(ByteView pairs);
  // Keeps the memory of one chunk.
  void clear();

  // Calls visit(key, value) in ascending order.
  template <class Visit>
  void each(const Visit& visit) const {
    each_pair(first_, visit);
    for (const auto& [bound, chunk] : rest_) {
      each_pair(chunk, visit);
    }
  }
  // The same for what encode() wrote. False if that is malformed.
  template <class Visit>
  static bool each_pair(ByteView pairs, const Visit& visit) {
    Reader reader(pairs);
    while (!reader.rest().empty()) {
      const ByteView key = reader.bytes();
      const ByteView value = reader.bytes();
      if (!reader.ok()) {
        return false;
      }
      visit(key, value);
    }
    return true;
  }

  void encode(Bytes& out) const;
  std::size_t bytes() const { return bytes_; }  // that encode() writes
  std::size_t memory_bytes() const;

 private:
  using Chunks = std::map<Bytes, Bytes, std::less<>>;

  void count(const Bytes& chunk, int sign);
  Bytes& add_chunk(ByteView bound, ByteView pairs);
  void split(Bytes& chunk);
  void combine(Chunks::iterator at);

  Bytes first_;
  Chunks rest_;  // by the lowest key that each may hold
  std::size_t bytes_ = 0;
  std::size_t rest_memory_ = 0;
};

// Reads the pairs in ascending order. The map must not change meanwhile.
class ElementMap::Cursor {
 public:
  explicit Cursor(const ElementMap& map)
      : reader_(map.first_), chunk_(map.rest_.begin()), end_(map.rest_.end()) {
    next();
  }
  // Begins at the first key that is not below `from`.
  Cursor(const ElementMap& map, ByteView from)
      : reader_(map.first_), chunk_(map.rest_.upper_bound(from)), end_(map.rest_.end()) {
    if (chunk_ != map.rest_.begin()) {
      reader_ = Reader(std::prev(chunk_)->second);
    }
    do {
      next();
    } while (!done() && key_ < from);
  }

  bool done() const { return value_.empty(); }
  ByteView key() const { return key_; }
  ByteView value() const { return value_; }
  void next() {
    while (reader_.rest().empty() && chunk_ != end_) {
      reader_ = Reader((chunk_++)->second);
    }
    value_ = {};
    if (!reader_.rest().empty()) {
      key_ = reader_.bytes();
      value_ = reader_.bytes();
    }
  }

 private:
  Reader reader_;
  Chunks::const_iterator chunk_;
  Chunks::const_iterator end_;
  ByteView key_;
  ByteView value_;
};

}  // namespace kvorum::dynamo
