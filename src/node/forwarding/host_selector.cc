#include "node/forwarding/host_selector.h"

#include <algorithm>

#include "base/mutant.h"

namespace kvorum::node {

NodeId HostSelector::choose(PartitionId id) const {
  if (takes_requests(partitions_.find(id))) {
    return runtime_.self();
  }
  const auto host = choose_other(id, !KVORUM_MUTANT(kKeepFullHost));
  return host ? host : choose_other(id, false);
}

NodeId HostSelector::choose_other(PartitionId id, bool needs_disk_room) const {
  const auto is_usable = [&](NodeId node) {
    return cluster_.membership.is_up(node) && !avoided_.contains({id, node}) &&
           !(needs_disk_room && has_full_disk(node));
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

bool HostSelector::has_disk_room(PartitionId id) const {
  return !KVORUM_MUTANT(kKeepFullHost) &&
         std::ranges::any_of(groups_.holders(id, Residence::kResident), [this](NodeId node) {
           return cluster_.membership.is_up(node) && groups_.report_of(node) != nullptr &&
                  !has_full_disk(node);
         });
}

void HostSelector::on_refused(PartitionId id, NodeId node) {
  if (has_full_disk(node) && has_disk_room(id)) {
    avoid(id, node);  // it was chosen only because the others are avoided
  }
  full_[node] = runtime_.now().mono + 2 * GroupDirectory::kReportInterval;
}

bool HostSelector::has_full_disk(NodeId node) const {
  const auto* const report = groups_.report_of(node);
  return full_.contains(node) || (report != nullptr && report->disk_room == 0);
}

void HostSelector::tick() {
  const auto has_ended = [this](const auto& entry) { return entry.second <= runtime_.now().mono; };
  std::erase_if(avoided_, has_ended);
  std::erase_if(full_, has_ended);
}

}  // namespace kvorum::node
