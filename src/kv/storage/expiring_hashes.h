// The hashes that have field TTLs, ordered by their earliest deadline and then by key. The order is
// the same on every replica.
#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/time.h"

namespace kvorum::kv {

class ExpiringHashes {
 public:
  void add(WallMs deadline, ByteView key) {
    hashes_.emplace(deadline, key);
    memory_bytes_ += kNodeBytes + key.size();
  }
  void remove(WallMs deadline, ByteView key) {
    hashes_.erase({deadline, Bytes(key)});
    memory_bytes_ -= kNodeBytes + key.size();
  }

  // Moves the earliest hash to target_of(key), which must have no later one.
  template <class TargetOf>
  void move_first(const TargetOf& target_of) {
    auto node = hashes_.extract(hashes_.begin());
    const auto bytes = kNodeBytes + node.value().second.size();
    ExpiringHashes& target = target_of(ByteView(node.value().second));
    target.hashes_.insert(target.hashes_.end(), std::move(node));
    target.memory_bytes_ += bytes;
    memory_bytes_ -= bytes;
  }

  std::optional<WallMs> first() const {
    return hashes_.empty() ? std::nullopt : std::optional(hashes_.begin()->first);
  }
  bool is_due(WallMs now) const { return !hashes_.empty() && hashes_.begin()->first <= now; }
  std::vector<Bytes> due_keys(WallMs now, std::size_t limit) const {
    std::vector<Bytes> keys;
    for (auto at = hashes_.begin(); at != hashes_.end() && at->first <= now && keys.size() < limit;
         ++at) {
      keys.push_back(at->second);
    }
    return keys;
  }
  std::size_t size() const { return hashes_.size(); }
  std::size_t memory_bytes() const { return memory_bytes_; }

 private:
  static constexpr std::size_t kNodeBytes = 80;

  std::set<std::pair<WallMs, Bytes>> hashes_;
  std::size_t memory_bytes_ = 0;
};

}  // namespace kvorum::kv
