#include "node/features/cluster_port/slot_history.h"

#include <algorithm>
#include <utility>

namespace kvorum::node {

void SlotHistory::record(std::vector<PartitionId> covered, bool is_master) {
  if (covered == covered_ && is_master == is_master_) {
    return;
  }
  ++revision_;
  covered_ = std::move(covered);
  is_master_ = is_master;
  for (const auto id : covered_) {
    auto& last = last_[id];
    last = {revision_, is_master ? revision_ : last.owned};
  }
}

bool SlotHistory::has_covered(PartitionId id, Revision since) const {
  const auto found = last_.find(id);
  return found != last_.end() && found->second.covered >= since;
}

bool SlotHistory::has_owned(PartitionId id, Revision since) const {
  const auto found = last_.find(id);
  return found != last_.end() && found->second.owned >= since;
}

bool SlotHistory::has_lost_any(Revision since) const {
  const auto has_ended = [&](Revision last) { return since <= last && last < revision_; };
  return std::ranges::any_of(last_, [&](const auto& entry) {
    return has_ended(entry.second.covered) || has_ended(entry.second.owned);
  });
}

}  // namespace kvorum::node
