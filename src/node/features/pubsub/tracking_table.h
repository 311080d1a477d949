// Which connections may have cached which keys. As in Redis, a key has one entry for all databases,
// and a closed connection stays listed until the entry goes.
#pragma once

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <boost/unordered/unordered_flat_map.hpp>
#include <functional>
#include <list>
#include <utility>

#include "node/base/options.h"

namespace kvorum::node {

class TrackingTable {
 public:
  // Beyond it the owner invalidates the oldest keys.
  static constexpr std::size_t kMaxBytes = std::size_t{64} << 20;
  using Readers = boost::container::small_vector<ConnId, 2>;  // sorted

  void add(ByteView key, ConnId conn) {
    auto found = index_.find(key);
    if (found == index_.end()) {
      const auto entry = entries_.insert(entries_.end(), {Bytes(key), {}});
      found = index_.emplace(entry->key, entry).first;
      key_bytes_ += key.size() + kEntryBytes;
    }
    auto& readers = found->second->readers;
    const auto position = std::lower_bound(readers.begin(), readers.end(), conn);
    if (position == readers.end() || *position != conn) {
      readers.insert(position, conn);
      ++items_;
    }
  }

  Readers take(ByteView key) {
    const auto found = index_.find(key);
    if (found == index_.end()) {
      return {};
    }
    const auto entry = found->second;
    auto readers = std::move(entry->readers);
    key_bytes_ -= key.size() + kEntryBytes;
    items_ -= readers.size();
    index_.erase(found);
    entries_.erase(entry);
    return readers;
  }

  std::size_t memory_bytes() const { return key_bytes_ + items_ * sizeof(ConnId); }
  // It is a cache, so it leaves most of the client memory to others.
  bool is_over_limit(std::size_t client_memory_bytes = SIZE_MAX) const {
    return memory_bytes() > std::min(kMaxBytes, client_memory_bytes / 4);
  }
  Bytes oldest() const { return entries_.front().key; }
  std::size_t keys() const { return entries_.size(); }
  std::size_t items() const { return items_; }

 private:
  static constexpr std::size_t kEntryBytes = 128;
  struct Entry {
    Bytes key;
    Readers readers;
  };

  std::list<Entry> entries_;
  boost::unordered_flat_map<ByteView, std::list<Entry>::iterator, std::hash<ByteView>> index_;
  std::size_t key_bytes_ = 0;
  std::size_t items_ = 0;
};

}  // namespace kvorum::node
