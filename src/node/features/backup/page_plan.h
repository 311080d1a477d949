// Divides leaderless partitions into ranges of key hashes, so that a backup can ask for several
// pages at once. Hashes are uniform, so one page shows how wide a range fits into the next.
// Whatever a page leaves of its range is planned again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "base/ids.h"

namespace kvorum::node {

class PagePlan {
 public:
  struct Range {
    PartitionId partition;
    std::uint64_t first_hash = 0;
    std::uint64_t last_hash = UINT64_MAX;
    bool is_large = false;  // its first page must be the only one on its way
  };

  bool empty() const { return unread_.empty(); }
  const Range& front() const { return unread_.front(); }
  void add(const Range& range) { unread_.push_back(range); }
  // `divides`: takes only as much of front() as is likely to fit into a page.
  Range take(bool divides);
  // The last hash to ask for in an undivided range: somewhat beyond the width of recent pages. A
  // busy replica sends short pages, and whatever the others send beyond them is discarded.
  std::uint64_t page_limit(const Range& range) const;
  // The pages for this range ended before `next_hash`, and the longest had so many bytes.
  void on_page(const Range& range, std::optional<std::uint64_t> next_hash, std::size_t bytes);
  // Of a page of the partition, if one has been full.
  std::optional<std::size_t> expected_bytes(PartitionId partition) const;

 private:
  struct Estimate {
    std::uint64_t width = 0;
    std::size_t bytes = 0;
  };

  std::deque<Range> unread_;
  std::map<PartitionId, Estimate> estimates_;
};

}  // namespace kvorum::node
