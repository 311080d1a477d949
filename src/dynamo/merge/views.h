// Keeps the views of very large sorted sets up to date, in slices, so that no read has to build
// one.
#pragma once

#include <set>
#include <utility>

#include "base/ids.h"
#include "dynamo/merge/record.h"

namespace kvorum::dynamo {

class Views {
 public:
  static constexpr std::size_t kMinElements = 16'384;  // a smaller view takes at most 10 ms
  static constexpr std::size_t kMinLoadedBytes = 16 * kMinElements;
  static constexpr std::size_t kSliceElements = 1'024;

  static bool is_kept(const MergeRecord& record) {
    return record.type() == ValueType::kSortedSet && record.size() >= kMinElements;
  }

  void on_changed(PartitionId partition, ByteView key, const MergeRecord& record) {
    if (is_kept(record) &&
        (!record.view() || record.view()->changed.size() >= kSliceElements / 4)) {
      add(partition, key);
    }
  }
  void add(PartitionId partition, ByteView key) { due_.emplace(partition, key); }

  bool has_work() const { return !due_.empty(); }
  std::pair<PartitionId, Bytes> take_next() {
    return std::move(due_.extract(due_.begin()).value());
  }

 private:
  std::set<std::pair<PartitionId, Bytes>> due_;
};

}  // namespace kvorum::dynamo
