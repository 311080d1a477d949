// Brings the records of waiting reads into the processor's cache, several at a time, so that their
// cache misses overlap and are over when the reads are served.
#pragma once

#include <array>
#include <boost/container/static_vector.hpp>
#include <cstddef>

#include "kv/machine/machine.h"
#include "kv/storage/rows.h"

namespace kvorum::node {

class ReadPrefetcher {
 public:
  void add(const kv::Machine& machine, const kv::KeyRef& ref) {
    if (ref.key.size() > kMaxKeyBytes || machine.is_locked()) {
      return;
    }
    auto& copy = keys_.at(refs_.size());
    if (copy.size() < ref.key.size()) {
      copy.resize(ref.key.size());
    }
    const auto size = ref.key.copy(copy.data(), ref.key.size());
    refs_.emplace_back(ByteView(copy.data(), size), ref.hash, ref.slot);
    if (refs_.size() == kBatchKeys) {
      machine.prefetch({refs_.data(), refs_.size()});
      refs_.clear();
    }
  }

 private:
  static constexpr std::size_t kMaxKeyBytes = 256;
  static constexpr std::size_t kBatchKeys = 16;

  std::array<Bytes, kBatchKeys> keys_;
  boost::container::static_vector<kv::KeyRef, kBatchKeys> refs_;  // into keys_
};

}  // namespace kvorum::node
