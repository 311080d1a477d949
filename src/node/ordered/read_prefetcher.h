// Brings the records of waiting reads into the processor's cache, several at a time, so that their
// cache misses overlap and are over when the reads are served.
#pragma once

#include <array>
#include <cstddef>

#include "kv/machine.h"

namespace kvorum::node {

class ReadPrefetcher {
 public:
  void add(const kv::Machine& machine, ByteView key) {
    if (key.size() > kMaxKeyBytes || machine.is_locked()) {
      return;
    }
    auto& copy = keys_.at(count_++);
    copy.clear();
    copy.append(key);  // cheaper than an assignment, which allows for overlap
    if (count_ == keys_.size()) {
      machine.prefetch(keys_);
      count_ = 0;
    }
  }

 private:
  static constexpr std::size_t kMaxKeyBytes = 256;

  std::array<Bytes, 16> keys_;
  std::size_t count_ = 0;
};

}  // namespace kvorum::node
