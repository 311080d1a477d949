// Request bytes that were read from a client but not parsed yet. A client that writes its whole
// pipeline before it reads would deadlock with a server that stops reading while replies are
// unsent.
#pragma once

#include <algorithm>
#include <cstddef>
#include <list>
#include <utility>

#include "base/bytes.h"

namespace kvorum::net {

class ClientBacklog {
 public:
  bool empty() const { return bytes_ == 0; }
  std::size_t bytes() const { return bytes_; }
  std::size_t memory_bytes() const { return memory_bytes_; }

  void push(ByteView bytes) {
    if (chunks_.empty() || chunks_.back().size() + bytes.size() > chunks_.back().capacity()) {
      chunks_.emplace_back().reserve(std::max(bytes.size(), kChunkBytes));
      memory_bytes_ += chunks_.back().capacity();
    }
    chunks_.back().append(bytes);
    bytes_ += bytes.size();
  }

  // Removes and returns the oldest bytes. The backlog must not be empty.
  Bytes pop() {
    auto chunk = std::move(chunks_.front());
    chunks_.pop_front();
    bytes_ -= chunk.size();
    memory_bytes_ -= chunk.capacity();
    return chunk;
  }

  void clear() { *this = {}; }

 private:
  static constexpr std::size_t kChunkBytes = std::size_t{16} << 10;  // short reads are joined

  std::size_t bytes_ = 0;
  std::size_t memory_bytes_ = 0;
  std::list<Bytes> chunks_;  // allocates nothing while it is empty
};

}  // namespace kvorum::net
