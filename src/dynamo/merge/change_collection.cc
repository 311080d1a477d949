// MergeRecord::Change: the lifetimes of fields and members (element_lifetimes.h).
#include <algorithm>
#include <array>
#include <vector>

#include "base/mutant.h"
#include "dynamo/merge/change.h"
#include "dynamo/merge/element_key.h"

namespace kvorum::dynamo {

Lifetime MergeRecord::Change::lifetime_of_elements(bool is_new, const KeyExpiry& key_expiry) {
  if (is_new) {
    return {writer_.may_begin_lifetime ? lifetime_id(writer_.dot) : 0};
  }
  record_.regroup();
  const Lifetime last = record_.element_lifetimes_.to_join().value_or(Lifetime());
  const bool is_outlived =
      record_.without_lifetime_ != Counts() && EndTime::at(key_expiry.deadline) > last.end;
  return is_outlived ? Lifetime() : last;
}

// The renewals come first in a record, so they are counted again before any element is visited.
void MergeRecord::Change::remove_ended_elements(const KeyExpiry& key_expiry, WallMs now) {
  const EntryFilter has_ended = [&](const Entry& entry) {
    return record_.end_of_element(entry, key_expiry).has_passed(now);
  };
  record_.rewrite([&](ByteView key, Entries& entries) {
    if (is_collection(type_in(key))) {
      entries = after_removal(entries, has_ended, writer_.dot, writer_.stamp);
    }
  });
  delta_ = nullptr;
}

void MergeRecord::Change::renew_elements(EndTime end) {
  record_.regroup();
  boost::container::small_vector<std::uint64_t, 2> lifetimes;
  for (const auto& group : record_.element_lifetimes_.groups()) {
    lifetimes.push_back(group.lifetime);
  }
  for (const std::uint64_t lifetime : lifetimes) {
    put(renewal_key(lifetime), {.value = encoded(ElementRenewal{end})});
  }
}

// The deadlines stay for the concurrent writes that arrive later. A partitioned replica still
// writes to one of the oldest lifetimes, and a slow one to one of the newest.
void MergeRecord::Change::retire_renewals() {
  const auto all = record_.element_lifetimes_.renewals();
  if (all.empty() || record_.has_collection()) {
    return;
  }
  std::vector<ElementLifetimes::Renewal> kept;
  std::vector<ElementLifetimes::Renewal> forgotten;
  for (const auto& renewal : std::vector(all.begin(), all.end())) {
    // A block that creates the key again begins a lifetime with the same id.
    if (renewal.end.is_never() || renewal.lifetime == lifetime_id(writer_.dot) ||
        KVORUM_MUTANT(kRemoveExpiry)) {
      remove(renewal_key(renewal.lifetime));
    } else {
      (renewal.is_summary() ? forgotten : kept).push_back(renewal);
    }
  }
  std::ranges::stable_sort(kept, {}, &ElementLifetimes::Renewal::stamp);
  for (std::size_t i = 0; i < kept.size(); ++i) {
    const auto& renewal = kept[i];
    if (i >= kMaxUnusedRenewals / 2 && kept.size() - i > kMaxUnusedRenewals / 2) {
      forgotten.push_back(renewal);
    } else if (!renewal.is_fallback && !renewal.end.has_passed(writer_.stamp.wall())) {
      put(renewal_key(renewal.lifetime), {.value = encoded(ElementRenewal{renewal.end, true})});
    }
  }
  if (kept.size() > kMaxUnusedRenewals) {
    summarize_renewals(forgotten);
  }
}

// On a single server, a deadline applies to all that was written before it passed, or before the
// collection was removed, unless a later one replaced it in time. So the two that reach furthest
// stand for all: one that has passed, and one that has not.
void MergeRecord::Change::summarize_renewals(std::span<const ElementLifetimes::Renewal> forgotten) {
  std::array<ElementRenewal, 2> summaries;
  for (const auto& renewal : forgotten) {
    remove(renewal_key(renewal.lifetime));
    const bool has_passed = renewal.end.has_passed(writer_.stamp.wall());
    const HybridTime reach = renewal.is_summary()  ? renewal.reach
                             : renewal.is_fallback ? renewal.stamp
                             : has_passed
                                 ? std::max(renewal.stamp, HybridTime::at(*renewal.end.deadline()))
                                 : writer_.stamp;
    if (ElementRenewal& summary = summaries[has_passed ? 0 : 1]; reach > summary.reach) {
      summary = {renewal.end, true, reach};
    }
  }
  for (std::size_t i = 0; i < summaries.size(); ++i) {
    if (summaries[i].is_summary()) {
      put(summary_key(writer_.dot, i == 0), {.value = encoded(summaries[i])});
    }
  }
}

}  // namespace kvorum::dynamo
