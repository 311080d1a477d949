#include "health/quorum_rule.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "model/cluster/members.h"
#include "model/keyspaces/keyspace.h"
#include "model/keyspaces/partitions.h"
#include "model/levels/provided_level.h"

namespace kvorum::status {
namespace {

struct LevelDemand {
  std::size_t count = 0;
  Share share = Share::kCount;
  bool is_sloppy = false;
  std::string purpose;
};

// The purposes omit prefixes, which are as private as keys.
std::vector<LevelDemand> demands_of(const Keyspace& keyspace, const std::vector<Level>& of_users) {
  std::vector<LevelDemand> demands;
  const auto add = [&](const Result<Level>& met, Share share, std::string purpose) {
    if (met) {
      demands.push_back({std::max(met->w, met->r), share, met->sloppy, std::move(purpose)});
    }
  };
  const auto add_level = [&](const Level& level, ByteView owner, ByteView hint = "") {
    add(provided_leaderless(keyspace, level), share_of(level),
        fmt::format("for {} level {}{}", owner, kvorum::to_string(level), hint));
  };
  if (keyspace.level) {
    add_level(*keyspace.level, "its");
  }
  if (const auto met = provided_by_default(keyspace)) {
    add(met, Share::kCount, fmt::format("for w={} r={}", met->w, met->r));
  }
  for (const auto& policy : keyspace.prefixes.all()) {
    add_level(policy.level, "a prefix policy's", " (KV.POLICY LIST shows its prefix)");
  }
  for (const auto& level : of_users) {
    add_level(level, "a user's");
  }
  demands.push_back({1, Share::kCount, false, "for its data"});
  return demands;
}

void add_strongest_demand(const std::vector<LevelDemand>& demands, NodeIds nodes, bool is_sloppy,
                          std::vector<QuorumRule>& rules) {
  std::ranges::sort(nodes);
  QuorumRule rule{std::move(nodes)};
  for (const auto& demand : demands) {
    const auto needed =
        quorum_of(demand.count, is_sloppy ? Share::kCount : demand.share, rule.members.size());
    if (demand.is_sloppy == is_sloppy && needed > rule.needed) {
      rule.needed = needed;
      rule.purpose = demand.purpose;
    }
  }
  if (rule.needed > 0) {
    rules.push_back(std::move(rule));
  }
}

}  // namespace

NodeIds best_linked(const NodeIds& nodes, const LinkPredicate& are_linked) {
  NodeIds best;
  for (auto hub = nodes.begin(); hub != nodes.end() && best.size() < nodes.size(); ++hub) {
    NodeIds linked{*hub};
    std::ranges::copy_if(nodes, std::back_inserter(linked),
                         [&](NodeId node) { return node != *hub && are_linked(*hub, node); });
    if (linked.size() > best.size()) {
      best = std::move(linked);
    }
  }
  return best;
}

bool QuorumRule::is_met(const NodePredicate& counts, const LinkPredicate& are_linked) const {
  NodeIds nodes;
  std::ranges::copy_if(members, std::back_inserter(nodes), counts);
  return (are_linked ? best_linked(nodes, are_linked).size() : nodes.size()) >= needed;
}

std::vector<std::vector<QuorumRule>> leaderless_quorums(const Keyspace& keyspace,
                                                        const MemberList& members,
                                                        const std::vector<Level>& user_levels) {
  const auto demands = demands_of(keyspace, user_levels);
  const auto& placement = keyspace.placement;
  std::vector<std::vector<QuorumRule>> partitions;
  for (const auto id : partitions_of(keyspace)) {
    auto& rules = partitions.emplace_back();
    add_strongest_demand(demands, keyspace.replicas(id, members.founders), false, rules);
    if (placement.is_moving() && placement.phase != MovePhase::kDrain) {
      add_strongest_demand(demands, placement.others[keyspace.ordinal(id)], false, rules);
    }
    add_strongest_demand(demands, members.in_state(MemberState::kActive), true, rules);
  }
  return partitions;
}

}  // namespace kvorum::status
