#include "node/features/backup/page_plan.h"

#include <algorithm>

#include "base/mutant.h"

namespace kvorum::node {

PagePlan::Range PagePlan::take(bool divides) {
  auto range = unread_.front();
  const auto estimate = estimates_.find(range.partition);
  if (divides && estimate != estimates_.end() &&
      estimate->second.width < range.last_hash - range.first_hash) {
    range.last_hash = range.first_hash + estimate->second.width;
    unread_.front().first_hash = range.last_hash + 1;
  } else {
    unread_.pop_front();
  }
  return range;
}

std::uint64_t PagePlan::page_limit(const Range& range) const {
  const auto found = estimates_.find(range.partition);
  return found != estimates_.end() && found->second.width < (range.last_hash - range.first_hash) / 2
             ? range.first_hash + 2 * found->second.width
             : range.last_hash;
}

void PagePlan::on_page(const Range& range, std::optional<std::uint64_t> next_hash,
                       std::size_t bytes) {
  if (next_hash && *next_hash <= range.last_hash) {
    if (!KVORUM_MUTANT(kLostPageRest) || range.last_hash == UINT64_MAX) {
      unread_.push_front({range.partition, *next_hash, range.last_hash});
    }
    // A page of a few large records says little, so one page changes the estimate only by so much.
    auto& estimate = estimates_[range.partition];
    estimate.width = std::max((*next_hash - range.first_hash) / 4 * 3, estimate.width / 8 * 7);
    estimate.bytes = std::max(bytes / 4 * 3, estimate.bytes / 8 * 7);
  } else if (const auto found = estimates_.find(range.partition);
             found != estimates_.end() && bytes <= found->second.bytes / 4) {
    const auto width = std::min(range.last_hash - range.first_hash, UINT64_MAX / 2);
    found->second.width = std::max(found->second.width, 2 * width + 1);
  }
}

std::optional<std::size_t> PagePlan::expected_bytes(PartitionId partition) const {
  const auto found = estimates_.find(partition);
  return found != estimates_.end() ? std::optional(found->second.bytes) : std::nullopt;
}

}  // namespace kvorum::node
