// Edits a list of named strings in logarithmic time, and keeps their order.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "base/bytes.h"

namespace kvorum::access {

class IndexedList {
 public:
  explicit IndexedList(const std::vector<Bytes>& items = {}) {
    for (const auto& item : items) {
      add(item, item);
    }
  }

  std::size_t size() const { return by_name_.size(); }
  bool contains(ByteView name) const { return by_name_.contains(name); }
  // Appends the item, unless the list has one of that name.
  void add(ByteView name, ByteView item) { by_name_.try_emplace(Bytes(name), added_++, item); }
  bool remove(ByteView name) { return by_name_.erase(Bytes(name)) > 0; }
  void remove_with_prefix(ByteView prefix) {
    auto at = by_name_.lower_bound(prefix);
    while (at != by_name_.end() && at->first.starts_with(prefix)) {
      at = by_name_.erase(at);
    }
  }

  std::vector<Bytes> items() const {
    std::map<std::size_t, ByteView> ordered;
    for (const auto& [name, entry] : by_name_) {
      ordered.emplace(entry.first, entry.second);
    }
    std::vector<Bytes> all;
    all.reserve(ordered.size());
    for (const auto& [position, item] : ordered) {
      all.emplace_back(item);
    }
    return all;
  }

 private:
  std::map<Bytes, std::pair<std::size_t, Bytes>, std::less<>> by_name_;
  std::size_t added_ = 0;
};

}  // namespace kvorum::access
