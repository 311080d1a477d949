#include "node/control/planning/voter_plan.h"

#include <algorithm>
#include <tuple>

#include "node/control/planning/zones.h"

namespace kvorum::node {

bool can_vote(NodeId node, const ClusterView& view) {
  return has_node(view.up, node) && !has_node(view.voteless, node);
}

void fill_voters(MemberList& list, const ClusterView& view, std::span<const Keyspace> keyspaces,
                 NodeId leaving) {
  auto candidates = list.in_state(MemberState::kActive);
  std::ranges::stable_sort(candidates, {}, [&](NodeId node) {
    const auto& member = *list.find(node);
    const bool is_elsewhere = leaving && !member.voter && member.zone != list.find(leaving)->zone;
    return std::tuple(!member.voter, !can_vote(node, view), member.away, is_elsewhere);
  });
  if (const auto zones = zones_of(list); !zones.empty()) {
    const auto voters = voters_across(zones, candidates);
    const auto needs_more = [&](const Keyspace& one) {
      return !one.leaderless() && !one.is_placed() && level_beyond(one, voters.size());
    };
    if (std::ranges::none_of(keyspaces, needs_more)) {
      for (auto& member : list.members) {
        member.voter = has_node(voters, member.id);
      }
      return;
    }
  }
  for (const auto node : candidates) {
    if (list.voters().size() < kMaxVoters) {
      list.find(node)->voter = true;
    }
  }
}

}  // namespace kvorum::node
