#include "node/control/members/silence_monitor.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "node/base/cluster/healing_setting.h"
#include "node/base/version.h"
#include "node/control/planning/replica_plan.h"

namespace kvorum::node {

bool is_well(const ClusterModule& cluster, NodeId node) {
  const auto& health = cluster.peer_health;
  if (health.has_stalled_disk(node) && !KVORUM_MUTANT(kHealIgnoresDisk)) {
    return false;
  }
  const auto is_bridge = [&](NodeId peer) {
    return health.answers(peer) && health.are_linked(peer, node);
  };
  return health.answers(node) || std::ranges::any_of(cluster.membership.nodes(), is_bridge);
}

SilenceMonitor::SilenceMonitor(const Runtime& runtime, ClusterModule& cluster)
    : runtime_(runtime), cluster_(cluster) {
  cluster.settings.define(healing_setting([this](Duration limit) { clocks_.set_limit(limit); }));
}

void SilenceMonitor::tick() {
  const auto now = runtime_.now().mono;
  const auto elapsed = now - std::exchange(ticked_at_, now).value_or(now);
  // A node that has stood still knows nothing about that time.
  if (elapsed > kProbeOverdue) {
    return;
  }
  const auto& list = cluster_.membership.list();
  std::vector<NodeId> silent;
  for (const auto& member : list.members) {
    if (!is_well(cluster_, member.id)) {
      silent.push_back(member.id);
    }
  }
  if (KVORUM_MUTANT(kHealLeaderClocks) &&
      cluster_.changes.meta.raft().role() != raft::Role::kLeader) {
    return clocks_.advance({}, {}, {}, elapsed);
  }
  const bool needs_links =
      std::ranges::any_of(list.members, &ClusterMember::away) && !KVORUM_MUTANT(kHealIgnoresLinks);
  clocks_.advance(list, silent, needs_links ? broken_links(silent) : NodeLinks(), elapsed);
}

NodeLinks SilenceMonitor::broken_links(const std::vector<NodeId>& silent) const {
  const auto well = nodes_except(cluster_.membership.nodes(), silent);
  NodeLinks broken;
  for (const auto a : well) {
    for (const auto b : well) {
      if (a < b && !cluster_.peer_health.are_linked(a, b)) {
        broken.emplace(a, b);
      }
    }
  }
  return broken;
}

}  // namespace kvorum::node
