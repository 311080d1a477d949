// A sorted map of byte strings, packed into chunks. A change rewrites one chunk.
#pragma once

#include <cstddef>
#include <functional>
#include <map>

#include "base/bytes.h"
#include "base/codec.h"

namespace kvorum::dynamo {

class ElementMap {
 public:
  // Empty if the key is absent. Valid until the next change.
  ByteView find(ByteView key) const;
  // An empty value erases the key. Neither argument may point into the map.
  void set(ByteView key, ByteView value);
  // The key must be above all others.
  void append(ByteView key, ByteView value);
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

  void split(Bytes& chunk);
  void combine(Chunks::iterator at);

  Bytes first_;
  Chunks rest_;  // by the lowest key that each may hold
  std::size_t bytes_ = 0;
  std::size_t rest_memory_ = 0;
};

}  // namespace kvorum::dynamo
