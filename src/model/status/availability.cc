#include "model/status/availability.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/words.h"
#include "model/members.h"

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

}  // namespace

std::vector<std::string> alarms_of(const NodeFacts& node) {
  std::vector<std::string> alarms;
  for (ByteView rest = node.summary.alarms; !rest.empty() && rest != "none";) {
    alarms.emplace_back(take_until(rest, '+'));
  }
  // A stalled disk also reports that it has no room.
  if (std::ranges::count(alarms, "disk-stalled") > 0) {
    std::erase(alarms, "disk-full");
  }
  return alarms;
}

bool has_alarm(const NodeFacts& node, ByteView alarm) {
  return std::ranges::count(alarms_of(node), alarm) > 0;
}

bool is_removed(const NodeFacts& node) {
  return node.membership == "stopping" || node.membership == "lost";
}

bool lacks_vote(const NodeFacts& node) { return node.is_voteless || has_alarm(node, "disk-lost"); }

bool is_in_doubt(const NodeFacts& node) { return node.is_fenced || has_alarm(node, "in-doubt"); }

bool is_catching_up(const NodeFacts& node) {
  const auto& lack = node.vitals.redundancy;
  return node.summary.reads == "catching-up" || (lack && lack != "no-link" && lack != "in-doubt");
}

NodeIds best_linked(const NodeIds& nodes, const std::function<bool(NodeId, NodeId)>& are_linked) {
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

Availability::Availability(const HealthFacts& facts) {
  for (const auto& node : facts.nodes) {
    const auto contact = contact_with(node, facts);
    const bool works = contact <= Contact::kUnreachable && !has_alarm(node, "disk-stalled");
    members_[node.id] = {.facts = &node,
                         .contact = contact,
                         .serves_ordered = works && !lacks_vote(node),
                         .serves_leaderless = works && !is_in_doubt(node),
                         .can_stand_in = !has_alarm(node, "disk-full") &&
                                         !has_alarm(node, "integrity") && !is_catching_up(node)};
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

std::size_t Availability::most_in_one_zone(const NodeIds& nodes) const {
  std::map<ByteView, std::size_t> counts;
  std::size_t most = 0;
  for (const auto node : nodes) {
    const auto& zone = member(node).facts->zone;
    most = std::max(most, zone.empty() ? 1 : ++counts[zone]);
  }
  return most;
}

PartitionState Availability::assess(const KeyspaceFacts* keyspace,
                                    const PartitionFacts& partition) const {
  const bool is_leaderless = keyspace != nullptr && keyspace->is_leaderless;
  const auto fails = [&](NodeId node) {
    return !(is_leaderless ? member(node).serves_leaderless : member(node).serves_ordered);
  };
  const auto is_unreliable = [&](NodeId node) { return fails(node) || !member(node).can_stand_in; };
  const auto linked = [this](NodeId a, NodeId b) { return are_linked(a, b); };

  PartitionState state;
  state.keyspace = keyspace;
  const auto missing = std::inserter(state.missing, state.missing.end());
  std::ranges::copy_if(partition.holders, missing, is_unreliable);
  const auto wanted = keyspace != nullptr && keyspace->replicas != 0
                          ? std::min(keyspace->replicas, members_.size())
                          : partition.holders.size();
  state.is_under_replicated = partition.holders.size() < wanted + state.missing.size();
  state.failures_tolerated = partition.quorums.empty() ? 0 : SIZE_MAX;
  for (const auto& quorum : partition.quorums) {
    auto nodes = quorum.members;
    std::erase_if(nodes, fails);
    if (best_linked(nodes, linked).size() < quorum.needed) {
      state.lost_quorum = &quorum;
      std::ranges::copy_if(quorum.members, missing, fails);
    }
    // With broken links, the best-linked node is the worst one to lose.
    std::erase_if(nodes, is_unreliable);
    const auto largest_zone = most_in_one_zone(nodes);
    std::size_t margin = 0;
    for (auto best = best_linked(nodes, linked); best.size() > quorum.needed;) {
      std::erase(nodes, best.front());
      best = best_linked(nodes, linked);
      margin += best.size() >= quorum.needed ? 1 : 0;
    }
    state.failures_tolerated = std::min(state.failures_tolerated, margin);
    state.tolerates_zone_loss &= margin > 0 && largest_zone <= margin;
  }
  state.lacks_leader =
      !is_leaderless && state.lost_quorum == nullptr && !is_running(partition.leader);
  if (!state.is_available()) {
    state.is_under_replicated = state.tolerates_zone_loss = false;
    state.failures_tolerated = 0;
  }
  return state;
}

}  // namespace kvorum::status
