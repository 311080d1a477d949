#include "node/planning/voter_plan.h"

#include <algorithm>
#include <utility>

#include "node/planning/zones.h"

namespace kvorum::node {

bool can_vote(NodeId node, const ClusterView& view) {
  return has_node(view.up, node) && !has_node(view.voteless, node);
}

void fill_voters(MemberList& list, const ClusterView& view, std::span<const Keyspace> keyspaces) {
  if (const auto zones = zones_of(list); !zones.empty()) {
    auto candidates = list.in_state(MemberState::kActive);
    std::ranges::stable_sort(candidates, {}, [&](NodeId node) {
      return std::pair(!list.find(node)->voter, !can_vote(node, view));
    });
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
  for (const bool only_up : {true, false}) {
    for (auto& member : list.members) {
      if (member.state == MemberState::kActive && list.voters().size() < kMaxVoters &&
          (!only_up || can_vote(member.id, view))) {
        member.voter = true;
      }
    }
  }
}

}  // namespace kvorum::node
