#include "node/control/planning/home_voters.h"

#include <algorithm>
#include <set>
#include <vector>

#include "base/mutant.h"
#include "node/base/cluster/leader_zones.h"
#include "node/control/planning/replacement.h"
#include "node/control/planning/replica_plan.h"

namespace kvorum::node {
namespace {

struct VoterExchange {
  std::vector<NodeId> learners;  // of the homes without a voter
  NodeId voter;                  // of the zone with the most; never the last one of a home
};

// The learner becomes the only voter of its zone, so the zone rule still holds.
VoterExchange find_voter_exchange(const KeyspaceTable& table) {
  const auto& list = table.members;
  VoterExchange exchange;
  std::set<NodeId> at_home;
  for (const auto& keyspace : table.keyspaces) {
    if (keyspace.leader_zones.empty() || keyspace.is_placed()) {
      continue;
    }
    const auto home = home_nodes(keyspace, list);
    at_home.insert(home.begin(), home.end());
    if (lacks_home(list.voters(), home) && !KVORUM_MUTANT(kNoHomeVoter)) {
      exchange.learners.insert(exchange.learners.end(), home.begin(), home.end());
    }
  }
  exchange.learners = nodes_except(exchange.learners, away_members(list));
  if (exchange.learners.empty()) {
    return exchange;
  }
  std::ptrdiff_t most = 0;
  for (const auto voter : list.voters()) {
    const auto in_zone = std::ranges::count_if(list.members, [&](const ClusterMember& other) {
      return other.voter && other.zone == list.find(voter)->zone;
    });
    if (in_zone >= most && (in_zone > 1 || !at_home.contains(voter))) {
      most = in_zone;
      exchange.voter = voter;
    }
  }
  return exchange;
}

}  // namespace

bool needs_home_voter(const KeyspaceTable& table) {
  return find_voter_exchange(table).voter != NodeId();
}

void add_home_voter(KeyspaceTable& table, const ClusterView& view) {
  const auto exchange = find_voter_exchange(table);
  const auto able = nodes_except(nodes_except(view.up, view.voteless), view.health.silent);
  const auto learner = std::ranges::find_first_of(exchange.learners, able);
  const auto voters = table.members.voters();
  const bool is_settled = view.groups_settled && view.configurations.size() == 1 &&
                          view.configurations.front() == voters;
  if (exchange.voter && learner != exchange.learners.end() && is_settled &&
      nodes_except(voters, able).empty()) {
    table.members.find(exchange.voter)->voter = false;
    table.members.find(*learner)->voter = true;
  }
}

}  // namespace kvorum::node
