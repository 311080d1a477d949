#include "node/forwarding/host_selector.h"

namespace kvorum::node {

NodeId HostSelector::choose(PartitionId id) const {
  if (takes_requests(partitions_.find(id))) {
    return runtime_.self();
  }
  const auto is_usable = [&](NodeId node) {
    return cluster_.membership.is_up(node) && !avoided_.contains({id, node});
  };
  if (const auto leader = groups_.leadership(id).leader; is_usable(leader)) {
    return leader;
  }
  for (const auto node : groups_.holders(id, Residence::kResident)) {
    if (is_usable(node) && groups_.report_of(node) != nullptr) {  // a node that hangs sends none
      return node;
    }
  }
  return {};
}

void HostSelector::avoid(PartitionId id, NodeId node) {
  constexpr Duration kAvoidance = 300ms;
  avoided_[{id, node}] = runtime_.now().mono + kAvoidance;
}

void HostSelector::tick() {
  std::erase_if(avoided_,
                [this](const auto& entry) { return entry.second <= runtime_.now().mono; });
}

}  // namespace kvorum::node
