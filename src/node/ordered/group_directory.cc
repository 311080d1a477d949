#include "node/ordered/group_directory.h"

#include "base/mutant.h"
#include "node/ordered/partition.h"

namespace kvorum::node {

void GroupDirectory::on_report(NodeId from, PlacementReport report) {
  for (const auto& [id, group] : report.led) {
    auto& known = groups_[id];
    if (std::pair(group.term, group.applied) >= std::pair(known.term, known.applied) ||
        KVORUM_MUTANT(kOlderTermWins)) {
      known = group;
    }
  }
  on_change();
  nodes_[from] = {std::move(report), runtime_.now().mono};
  std::erase_if(nodes_, [this](const auto& entry) { return !membership_.contains(entry.first); });
}

void GroupDirectory::forget_dropped(const Metadata& metadata) {
  if (std::erase_if(groups_, [&](const auto& one) { return metadata.is_dropped(one.first); }) > 0) {
    on_change();
  }
}

void GroupDirectory::on_change() {
  ++revision_;
  for (const auto conn : std::exchange(waiters_, {})) {
    runtime_.wake(conn);
  }
}

GroupDirectory::Leadership GroupDirectory::leadership(PartitionId id) const {
  const auto* const replica = partitions_.find(id);
  const auto* const group = find(id);
  const auto local = replica != nullptr
                         ? Leadership{replica->raft().leader(), replica->raft().term()}
                         : Leadership{};
  if (group == nullptr || local.term > group->term || (local.term == group->term && local.leader)) {
    return local;
  }
  const auto* const latest = group->leader != runtime_.self() ? report_of(group->leader) : nullptr;
  return {latest != nullptr && latest->led.contains(id) ? group->leader : NodeId(), group->term};
}

const GroupReport* GroupDirectory::find(PartitionId id) const {
  const auto found = groups_.find(id);
  return found == groups_.end() ? nullptr : &found->second;
}

const PlacementReport* GroupDirectory::report_of(NodeId node) const {
  const auto found = nodes_.find(node);
  const bool is_recent = found != nodes_.end() &&
                         (node == runtime_.self() || membership_.is_up(node)) &&
                         runtime_.now().mono < found->second.at + 5 * kReportInterval / 2;
  return is_recent ? &found->second.report : nullptr;
}

}  // namespace kvorum::node
