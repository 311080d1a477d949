#include "node/control/split/child_scan.h"

#include <numeric>
#include <utility>

namespace kvorum::node {

Result<void> ChildScan::read(const store::Store& store, std::size_t max_bytes) {
  if (cursors_.empty()) {
    for (const auto child : children_) {
      cursors_.push_back(store.rows(child, parent_.generation));
    }
  }
  for (std::size_t bytes = 0; bytes < max_bytes && !is_done();) {
    auto& rows = cursors_[key_digests_.size()];
    if (rows->valid()) {
      bytes += rows->key().size() + rows->value().size();
      is_intact_ = is_intact_ && records_.add(rows->key(), rows->value());
      rows->next();
    } else if (auto status = rows->status(); !status) {
      return status;
    } else {
      rows.reset();
      finish_child();
    }
  }
  return {};
}

// Apart from its keys, a child must have the parent's whole state.
void ChildScan::finish_child() {
  auto parts = records_.parts(parent_.log_time);
  key_digests_.push_back(std::exchange(parts.keys, parent_.keys));
  is_intact_ = is_intact_ && records_.is_complete() && parts.combined() == parent_.state;
  records_ = kv::StoredDigest();
}

bool ChildScan::matches_parent() const {
  return is_intact_ && std::reduce(key_digests_.begin(), key_digests_.end()) == parent_.keys;
}

}  // namespace kvorum::node
