// Request bytes that were read from a client but not parsed yet. A client that writes its whole
// pipeline before it reads would deadlock with a server that stops reading while replies are
// unsent.
#pragma once

#include <cstddef>
#include <list>
#include <utility>

#include "base/bytes.h"

namespace kvorum::net {

class ClientBacklog {
 public:
  // All connections of a port together may hold this many times the limit of one.
  static constexpr std::size_t kPortLimitFactor = 4;

  // `port_bytes` is shared by the port's connections. Call clear() when the connection ends.
  ClientBacklog(std::size_t limit_bytes, std::size_t& port_bytes)
      : limit_bytes_(limit_bytes), port_bytes_(port_bytes) {}

  bool empty() const { return bytes_ == 0; }
  std::size_t bytes() const { return bytes_; }
  bool is_full() const {
    return bytes_ >= limit_bytes_ || port_bytes_ / kPortLimitFactor >= limit_bytes_;
  }

  void push(ByteView bytes) {
    if (chunks_.empty() || chunks_.back().size() + bytes.size() > kChunkBytes) {
      chunks_.emplace_back();
    }
    chunks_.back().append(bytes);
    bytes_ += bytes.size();
    port_bytes_ += bytes.size();
  }

  // Removes and returns the oldest bytes. The backlog must not be empty.
  Bytes pop() {
    auto chunk = std::move(chunks_.front());
    chunks_.pop_front();
    bytes_ -= chunk.size();
    port_bytes_ -= chunk.size();
    return chunk;
  }

  void clear() {
    chunks_.clear();
    port_bytes_ -= std::exchange(bytes_, 0);
  }

 private:
  static constexpr std::size_t kChunkBytes = std::size_t{16} << 10;  // short reads are joined

  std::size_t limit_bytes_;
  std::size_t& port_bytes_;
  std::size_t bytes_ = 0;
  std::list<Bytes> chunks_;  // allocates nothing while it is empty
};

}  // namespace kvorum::net
