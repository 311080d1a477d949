#include "node/base/session/open_keys.h"

#include <algorithm>

namespace kvorum::node {

void OpenKeys::add(Keys keys, Use use) {
  for (const auto key : keys) {
    auto& open = by_key_[key];
    open.reads += use.is_read ? 1 : 0;
    open.remote += use.is_remote ? 1 : 0;
    open.reading_first += use.reads_first ? 1 : 0;
  }
  remote_reads_ += use.is_read && use.is_remote ? 1 : 0;
}

void OpenKeys::remove(Keys keys, Use use) {
  for (const auto key : keys) {
    const auto found = by_key_.find(key);
    auto& open = found->second;
    open.reads -= use.is_read ? 1 : 0;
    open.remote -= use.is_remote ? 1 : 0;
    open.reading_first -= use.reads_first ? 1 : 0;
    if (open.reads == 0 && open.remote == 0 && open.reading_first == 0) {
      by_key_.erase(found);
    }
  }
  remote_reads_ -= use.is_read && use.is_remote ? 1 : 0;
  constexpr std::size_t kIdleBuckets = 32;  // an idle connection keeps no larger table
  if (by_key_.empty() && by_key_.bucket_count() > kIdleBuckets) {
    decltype(by_key_)().swap(by_key_);
  }
}

bool OpenKeys::find_any(Keys keys, Use uses) const {
  const auto is_used = [&](std::uint64_t key) {
    const auto found = by_key_.find(key);
    if (found == by_key_.end()) {
      return false;
    }
    const auto& open = found->second;
    return (uses.is_read && open.reads > 0) || (uses.is_remote && open.remote > 0) ||
           (uses.reads_first && open.reading_first > 0);
  };
  return is_used(kAllKeys) || std::ranges::any_of(keys, is_used);
}

}  // namespace kvorum::node
