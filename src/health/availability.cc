#include "health/availability.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "base/mutant.h"

namespace kvorum::status {
namespace {

Contact contact_with(const NodeFacts& node, const HealthFacts& facts) {
  if (node.answers) {
    return Contact::kUp;
  }
  const auto reaches_it = [&](const NodeFacts& other) {
    return other.answers && has_node(other.peers, node.id);
  };
  if (std::ranges::any_of(facts.nodes, reaches_it)) {
    return Contact::kUnreachable;
  }
  return node.is_connected ? Contact::kUnresponsive : Contact::kDown;
}

// A node that only others reach does not count either, because its condition is unknown.
Obstacle node_obstacle(const NodeFacts& node) {
  using Kind = Obstacle::Kind;
  if (is_removed(node)) {
    return {Kind::kRemoved};
  }
  if (!node.is_connected) {
    return {node.is_away ? Kind::kAway : Kind::kDown};
  }
  if (has_alarm(node, Condition::kDiskStalled)) {
    return {Kind::kStalledDisk};
  }
  if (!node.answers) {
    return {Kind::kNoAnswer};
  }
  if (has_alarm(node, Condition::kDiskFull)) {
    return {Kind::kFullDisk};
  }
  if (node.vitals.redundancy) {
    return {Kind::kDefect, *node.vitals.redundancy};
  }
  if (has_alarm(node, Condition::kIntegrity)) {
    return {Kind::kDefect, Condition::kIntegrity};
  }
  return is_catching_up(node) ? Obstacle{Kind::kDefect, Condition::kCatchingUp} : Obstacle{};
}

NodeIds united_with(const NodeIds& all, const NodeIds& some, const NodePredicate& is_included) {
  std::set<NodeId> nodes(all.begin(), all.end());
  std::ranges::copy_if(some, std::inserter(nodes, nodes.end()), is_included);
  return {nodes.begin(), nodes.end()};
}

std::set<NodeId> all_voters(const PartitionFacts& partition) {
  std::set<NodeId> nodes(partition.wanted_voters.begin(), partition.wanted_voters.end());
  for (const auto& rule : partition.quorums) {
    nodes.insert(rule.members.begin(), rule.members.end());
  }
  return nodes;
}

bool is_changing_voters(const PartitionFacts& partition) {
  return !partition.wanted_voters.empty() &&
         std::ranges::any_of(partition.quorums, [&](const QuorumRule& rule) {
           return !std::ranges::is_permutation(rule.members, partition.wanted_voters);
         });
}

}  // namespace

Alarms alarms_of(const NodeFacts& node) {
  auto alarms = node.summary.alarms;
  if (!has_alarm(node, Condition::kDiskFull)) {
    alarms.erase(Condition::kDiskFull);
  }
  return alarms;
}

bool has_alarm(const NodeFacts& node, Condition alarm) {
  const auto& alarms = node.summary.alarms;
  return alarms.contains(alarm) &&
         (alarm != Condition::kDiskFull || !alarms.contains(Condition::kDiskStalled));
}

bool is_removed(const NodeFacts& node) { return node.membership >= MemberState::kStopping; }

bool lacks_vote(const NodeFacts& node) {
  return node.is_voteless || has_alarm(node, Condition::kDiskLost);
}

bool is_in_doubt(const NodeFacts& node) {
  return node.is_fenced || has_alarm(node, Condition::kInDoubt);
}

bool is_catching_up(const NodeFacts& node) {
  const auto& lack = node.vitals.redundancy;
  return node.summary.reads == Condition::kCatchingUp ||
         (lack && lack != Condition::kNoLink && lack != Condition::kInDoubt);
}

Availability::Availability(const HealthFacts& facts) {
  for (const auto& node : facts.nodes) {
    const auto contact = contact_with(node, facts);
    const bool works =
        contact <= Contact::kUnreachable && !has_alarm(node, Condition::kDiskStalled);
    members_[node.id] = {.facts = &node,
                         .contact = contact,
                         .serves_ordered = works && !lacks_vote(node),
                         .serves_leaderless = works && !is_in_doubt(node),
                         .has_sound_replicas = !has_alarm(node, Condition::kDiskFull) &&
                                               !has_alarm(node, Condition::kIntegrity) &&
                                               !is_catching_up(node),
                         .obstacle = node_obstacle(node)};
  }
  partitions_.push_back(assess(nullptr, facts.metadata));
  for (const auto& keyspace : facts.keyspaces) {
    for (const auto& partition : keyspace.partitions) {
      partitions_.push_back(assess(&keyspace, partition));
    }
  }
}

const Availability::Member& Availability::member(NodeId node) const {
  const auto found = members_.find(node);
  return found == members_.end() ? unknown_ : found->second;
}

Contact Availability::contact(NodeId node) const { return member(node).contact; }

bool Availability::are_linked(NodeId a, NodeId b) const {
  const auto denies = [this](NodeId from, NodeId to) {
    return contact(from) == Contact::kUp && !has_node(member(from).facts->peers, to);
  };
  return !denies(a, b) && !denies(b, a);
}

bool Availability::serves(NodeId node, bool is_leaderless) const {
  return is_leaderless ? member(node).serves_leaderless : member(node).serves_ordered;
}

bool Availability::may_vote(NodeId node) const {
  const auto* facts = member(node).facts;
  return contact(node) != Contact::kDown && !has_alarm(*facts, Condition::kDiskStalled) &&
         !lacks_vote(*facts);
}

// Only the leader replicates the log, so the replica's other links are of no use to it.
bool Availability::is_unreached(NodeId node, const PartitionFacts& partition) const {
  const auto leader = partition.leader;
  return node != leader && is_running(leader) && is_running(node) && !are_linked(leader, node) &&
         !KVORUM_MUTANT(kUnreachedReplicaCounts);
}

Obstacle Availability::voter_obstacle(NodeId node, const PartitionFacts& partition,
                                      const NodeIds& stopping) const {
  const auto has_it = [node](const QuorumRule& rule) { return has_node(rule.members, node); };
  if (std::ranges::none_of(partition.quorums, has_it)) {
    return {};  // a future voter is promoted only once it has caught up
  }
  if (!serves(node, false)) {
    return {Obstacle::Kind::kNoVote};
  }
  if (const auto found = partition.obstacles.find(node); found != partition.obstacles.end()) {
    return found->second;
  }
  if (is_unreached(node, partition) && !has_node(stopping, partition.leader)) {
    return {.kind = Obstacle::Kind::kNoLink, .peer = partition.leader};
  }
  return {};
}

// A group changes one voter at a time, and adds before it removes a live one. At worst it adds the
// nodes that stop first, and removes the unusable ones last.
std::set<NodeIds> Availability::voter_sets(const PartitionFacts& partition,
                                           const NodeIds& stopping) const {
  const auto stops = [&](NodeId node) { return has_node(stopping, node); };
  const auto is_unusable = [&](NodeId node) {
    return stops(node) || member(node).obstacle.exists();
  };
  const auto& wanted = partition.wanted_voters;
  std::set<NodeIds> sets;
  for (const auto& rule : partition.quorums) {
    sets.insert(rule.members);
    if (is_changing_voters(partition)) {
      sets.insert({united_with(wanted, {}, stops), united_with(rule.members, wanted, stops),
                   united_with(wanted, rule.members, is_unusable)});
    }
  }
  return sets;
}

std::vector<QuorumCount> Availability::count_quorums(const PartitionFacts& partition,
                                                     bool is_leaderless,
                                                     const NodeIds& stopping) const {
  const auto obstacle_of = [&](NodeId node) -> Obstacle {
    if (has_node(stopping, node)) {
      return {Obstacle::Kind::kStops};
    }
    if (member(node).obstacle.exists()) {
      return member(node).obstacle;
    }
    if (!is_leaderless) {
      return voter_obstacle(node, partition, stopping);
    }
    return {serves(node, true) ? Obstacle::Kind::kNone : Obstacle::Kind::kFenced};
  };
  std::vector<QuorumCount> counts;
  if (is_leaderless) {
    for (const auto& rule : partition.quorums) {
      counts.push_back({rule});
    }
  } else {
    for (const auto& voters : voter_sets(partition, stopping)) {
      counts.push_back({QuorumRule::majority_of(voters),
                        std::ranges::count(partition.quorums, voters, &QuorumRule::members) == 0});
    }
  }
  for (auto& count : counts) {
    for (const auto node : count.rule.members) {
      if (const auto obstacle = obstacle_of(node); obstacle.exists()) {
        count.unusable[node] = obstacle;
        count.usable +=
            KVORUM_MUTANT(kStopCountsDownNodes) && obstacle.kind == Obstacle::Kind::kDown ? 1 : 0;
      } else {
        count.able.push_back(node);
      }
    }
    const auto linked = best_linked(count.able, std::bind_front(&Availability::are_linked, this));
    count.usable += linked.size();
    for (const auto node : count.able) {
      if (!has_node(linked, node)) {
        count.unusable[node] = {.kind = Obstacle::Kind::kNoLink, .peer = linked.front()};
      }
    }
  }
  return counts;
}

std::size_t Availability::most_in_one_zone(const NodeIds& nodes) const {
  std::map<ByteView, std::size_t> counts;
  std::size_t most = 0;
  for (const auto node : nodes) {
    const auto& zone = member(node).facts->zone;
    most = std::max(most, zone.empty() ? 1 : ++counts[zone]);
  }
  return most;
}

// Either the best-linked node survives, and can lose its spare peers, or it is among the failures.
void Availability::limit_tolerance(const QuorumCount& count, PartitionState& state) const {
  auto nodes = count.able;
  std::size_t margin = nodes.size();
  for (std::size_t failed = 0; failed <= margin; ++failed) {
    const auto best = best_linked(nodes, std::bind_front(&Availability::are_linked, this));
    if (best.empty() || best.size() < count.rule.needed) {
      margin = std::max<std::size_t>(failed, 1) - 1;
      break;
    }
    margin = std::min(margin, failed + best.size() - count.rule.needed);
    std::erase(nodes, best.front());
  }
  state.failures_tolerated = std::min(state.failures_tolerated, margin);
  state.tolerates_zone_loss &= margin > 0 && most_in_one_zone(count.able) <= margin;
}

PartitionState Availability::assess(const KeyspaceFacts* keyspace,
                                    const PartitionFacts& partition) const {
  const bool is_leaderless = keyspace != nullptr && keyspace->is_leaderless;
  const auto works = [&](NodeId node) { return serves(node, is_leaderless); };

  PartitionState state;
  state.keyspace = keyspace;
  state.leader = partition.leader;
  for (const auto node : partition.holders) {
    if (is_unreached(node, partition)) {
      state.unreached.push_back(node);
    }
    if (!works(node) || !member(node).has_sound_replicas || has_node(state.unreached, node)) {
      state.missing.insert(node);
    }
  }
  const auto wanted = keyspace != nullptr && keyspace->replicas != 0
                          ? std::min(keyspace->replicas, members_.size())
                          : partition.holders.size();
  state.is_under_replicated = partition.holders.size() < wanted + state.missing.size();
  for (const auto& quorum : partition.quorums) {
    if (!quorum.is_met(works, std::bind_front(&Availability::are_linked, this))) {
      state.lost_quorum = &quorum;
      std::ranges::remove_copy_if(quorum.members, std::inserter(state.missing, state.missing.end()),
                                  works);
    }
  }
  state.lacks_leader =
      !is_leaderless && state.lost_quorum == nullptr && !is_running(partition.leader);
  if (!state.is_available()) {
    state.is_under_replicated = state.tolerates_zone_loss = false;
    return state;
  }
  state.failures_tolerated = partition.quorums.empty() ? 0 : SIZE_MAX;
  for (const auto& count : count_quorums(partition, is_leaderless, {})) {
    limit_tolerance(count, state);
  }
  if (is_changing_voters(partition)) {
    // The worst set of voters on the way depends on which node fails.
    for (const auto node : all_voters(partition)) {
      if (!std::ranges::all_of(count_quorums(partition, false, {node}), &QuorumCount::is_met)) {
        state.failures_tolerated = 0;
        state.tolerates_zone_loss = false;
      }
    }
  }
  return state;
}

}  // namespace kvorum::status
