#include "dynamo/convergence/refill.h"

#include <algorithm>

#include "base/check.h"
#include "dynamo/partition.h"

namespace kvorum::dynamo {

void Refill::set_complete() {
  is_done_ = true;
  sure_of_ = kAnyRead;
  partition_->store_cut();
}

void Refill::update() {
  const Partition& partition = *partition_;
  if (sure_of_ == kAnyRead) {
    CHECK(is_done_, "a replica that is refilling counts for every read");
    return;
  }
  const bool has_synced_with_all = std::ranges::all_of(partition.pairs, [&](const auto& item) {
    const auto& [node, pair] = item;
    return pair.sure_of || !partition.waits_for(node) || !partition.owners.in_a_quorum(node);
  });
  if (has_synced_with_all) {
    return set_complete();
  }
  is_done_ = is_done_ || has_synced_with_reachable();
  while (can_be_sure_of(sure_of_ + 1)) {
    ++sure_of_;
  }
}

// True if a round has finished with at least one other replica, and with each one that is up.
bool Refill::has_synced_with_reachable() const {
  bool any = false;
  bool all = true;
  for (const auto& [node, pair] : partition_->pairs) {
    if (partition_->owners.in_a_quorum(node)) {
      any = any || pair.finished;
      all = all && (pair.finished || !partition_->self->peers.is_up(node));
    }
  }
  return any && all;
}

bool Refill::can_be_sure_of(int r) const {
  return partition_->owners.every_quorum([&](const Owners::Set& set) {
    return r <= std::ranges::count_if(partition_->pairs, [&](const auto& item) {
             const auto& [node, pair] = item;
             return has_node(set, node) && pair.sure_of && *pair.sure_of >= r;
           });
  });
}

}  // namespace kvorum::dynamo
