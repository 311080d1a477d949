#include "node/planning/stop_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/mutant.h"
#include "model/meta.h"
#include "model/partitions.h"
#include "model/provided_level.h"
#include "model/status/availability.h"
#include "node/cluster/forming.h"
#include "node/cluster/metadata.h"

namespace kvorum::node {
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
  const auto add_level = [&](const Level& level, ByteView owner) {
    add(provided_leaderless(keyspace, level), share_of(level),
        fmt::format("for {} level {}", owner, to_string(level)));
  };
  if (keyspace.level) {
    add_level(*keyspace.level, "its");
  }
  if (const auto met = provided_by_default(keyspace)) {
    add(met, Share::kCount, fmt::format("for w={} r={}", met->w, met->r));
  }
  for (const auto& policy : keyspace.prefixes.all()) {
    add_level(policy.level, "a policy's");
  }
  for (const auto& level : of_users) {
    add_level(level, "a user's");
  }
  demands.push_back({1, Share::kCount, false, "for its data"});
  return demands;
}

class QuorumLister {
 public:
  QuorumLister(const QuorumFacts& facts, const StopQuestion& question)
      : facts_(facts), question_(question), members_(facts.table.members) {}

  std::vector<Quorum> run() && {
    add_ordered(nullptr, kMetaPartition);
    for (const auto& keyspace : facts_.table.keyspaces) {
      if (keyspace.leaderless()) {
        add_leaderless(keyspace);
      } else if (!keyspace.is_placed() || !KVORUM_MUTANT(kStopIgnoresPlacement)) {
        for (const auto id : partitions_of(keyspace)) {
          add_ordered(&keyspace, id);
        }
      }
    }
    return std::move(quorums_);
  }

 private:
  using Nodes = std::vector<NodeId>;
  using ReplicaCondition = NodeCondition::Replica;

  // Why the node counts in no quorum. Empty if it may.
  std::string node_obstacle(NodeId node) const {
    if (has_node(question_.nodes, node)) {
      return "would stop";
    }
    if (const auto* member = members_.find(node);
        member == nullptr || member->state >= MemberState::kStopping) {
      return "is removed";
    }
    if (!has_node(facts_.view.up, node)) {
      return members_.find(node)->away ? "is away (start or remove it)" : "is down";
    }
    if (has_node(facts_.stalled, node)) {
      return "has a stalled disk";
    }
    const auto found = facts_.conditions.find(node);
    if (found == facts_.conditions.end()) {
      return "does not answer";
    }
    if (found->second.has_full_disk && !question_.ignores_full_disks) {
      return "has a full disk";
    }
    return found->second.defect.empty() ? "" : "reports " + found->second.defect;
  }

  // For a node without a node_obstacle().
  std::string voter_obstacle(NodeId node, PartitionId id, const ReplicaCondition* leader) const {
    const auto& replicas = facts_.conditions.at(node).replicas;
    const auto found = replicas.find(id);
    if (found == replicas.end() || has_node(facts_.view.voteless, node)) {
      return "has no vote";
    }
    const auto& replica = found->second;
    if (!replica.defect.empty()) {
      return "reports " + replica.defect;
    }
    return leader == nullptr || (replica.term == leader->term && replica.leader == leader->leader)
               ? ""
               : "does not follow the leader";
  }

  const ReplicaCondition* find_leader(PartitionId id) const {
    const ReplicaCondition* newest = nullptr;
    for (const auto& [node, condition] : facts_.conditions) {
      const auto found = condition.replicas.find(id);
      if (found != condition.replicas.end() && !found->second.voter_sets.empty() &&
          (newest == nullptr || found->second.term > newest->term)) {
        newest = &found->second;
      }
    }
    return newest;
  }

  // A group changes one voter at a time, and adds before it removes a live one. At worst it adds
  // the nodes that stop first, and removes the unusable ones last.
  std::set<Nodes> sets_between(const std::vector<Nodes>& current, const Nodes& wanted) const {
    const auto united = [](const Nodes& all, const Nodes& some, const auto& is_included) {
      std::set<NodeId> nodes(all.begin(), all.end());
      std::ranges::copy_if(some, std::inserter(nodes, nodes.end()), is_included);
      return Nodes(nodes.begin(), nodes.end());
    };
    const auto stops = [this](NodeId node) { return has_node(question_.nodes, node); };
    const auto is_unusable = [this](NodeId node) { return !node_obstacle(node).empty(); };
    std::set<Nodes> sets{wanted};
    for (const auto& voters : current) {
      sets.insert({voters, united(voters, wanted, stops), united(wanted, voters, is_unusable)});
    }
    return sets;
  }

  void add_ordered(const Keyspace* keyspace, PartitionId id) {
    const bool is_placed = keyspace != nullptr && keyspace->is_placed();
    const auto wanted = is_placed ? keyspace->replicas(id, {}) : members_.voters();
    const auto* leader = find_leader(id);
    const auto current =
        leader != nullptr ? leader->voter_sets
        : is_placed       ? std::vector<Nodes>{keyspace->placement.holders(keyspace->ordinal(id))}
                          : facts_.view.configurations;
    for (const auto& voters : sets_between(current, wanted)) {
      const bool is_current = std::ranges::count(current, voters) > 0;
      Quorum quorum{keyspace, id, voters, voters.size() / 2 + 1,
                    is_current ? "for a majority" : "for a majority while its voters change"};
      quorum.lacks_leader = leader == nullptr;
      add(std::move(quorum), wanted.size() <= 2, [&](NodeId node) {
        // A future voter is promoted only once it has caught up.
        const auto has_it = [node](const Nodes& set) { return has_node(set, node); };
        return std::ranges::any_of(current, has_it) ? voter_obstacle(node, id, leader) : "";
      });
    }
  }

  void add_leaderless(const Keyspace& keyspace) {
    const auto demands = demands_of(keyspace, facts_.user_levels);
    const auto add_strongest = [&](PartitionId id, Nodes nodes, bool is_sloppy) {
      std::ranges::sort(nodes);
      Quorum quorum{&keyspace, id, std::move(nodes), 0, {}};
      for (const auto& demand : demands) {
        const auto needed = quorum_of(demand.count, is_sloppy ? Share::kCount : demand.share,
                                      quorum.members.size());
        if (demand.is_sloppy == is_sloppy && needed > quorum.needed) {
          quorum.needed = needed;
          quorum.purpose = demand.purpose;
        }
      }
      if (quorum.needed > 0) {
        add(std::move(quorum), true,
            [this](NodeId node) { return has_node(facts_.view.fenced, node) ? "is fenced" : ""; });
      }
    };
    for (const auto id : partitions_of(keyspace)) {
      add_strongest(id, keyspace.replicas(id, members_.founders), false);
      if (keyspace.placement.is_moving() && keyspace.placement.phase != MovePhase::kDrain) {
        add_strongest(id, keyspace.placement.others[keyspace.ordinal(id)], false);
      }
      add_strongest(id, members_.in_state(MemberState::kActive), true);
    }
  }

  // `is_by_design`: if it needs all members, waiting would not change that.
  void add(Quorum quorum, bool is_by_design, const auto& replica_obstacle) {
    if (question_.ignores_unavoidable && is_by_design && quorum.needed == quorum.members.size()) {
      --quorum.needed;
    }
    Nodes able;
    for (const auto node : quorum.members) {
      auto obstacle = node_obstacle(node);
      if (obstacle.empty()) {
        obstacle = replica_obstacle(node);
      }
      if (obstacle.empty()) {
        able.push_back(node);
      } else {
        quorum.usable += KVORUM_MUTANT(kStopCountsDownNodes) && obstacle == "is down" ? 1 : 0;
        quorum.unusable[node] = std::move(obstacle);
      }
    }
    count_linked(able, quorum);
    quorums_.push_back(std::move(quorum));
  }

  void count_linked(const Nodes& able, Quorum& quorum) const {
    const auto are_linked = [this](NodeId a, NodeId b) {
      return a == b || (has_node(facts_.conditions.at(a).links, b) &&
                        has_node(facts_.conditions.at(b).links, a));
    };
    const auto linked = status::best_linked(able, are_linked);
    for (const auto node : able) {
      if (has_node(linked, node)) {
        ++quorum.usable;
      } else {
        quorum.unusable[node] = fmt::format("has no link to node {}", linked.front().value());
      }
    }
  }

  const QuorumFacts& facts_;
  const StopQuestion& question_;
  const MemberList& members_;
  std::vector<Quorum> quorums_;
};

// Whether the node acknowledges no writes now, as far as any node can tell.
bool has_failed_already(const QuorumFacts& facts, NodeId node) {
  const auto reaches_it = [node](const auto& one) { return has_node(one.second.links, node); };
  return has_node(facts.stalled, node) ||
         (!has_node(facts.view.up, node) && std::ranges::none_of(facts.conditions, reaches_it));
}

// Drops the quorums that the stop cannot make worse, since a restart may be what repairs them.
void drop_unaffected(std::vector<Quorum>& quorums, const QuorumFacts& facts,
                     const std::vector<NodeId>& stopping) {
  const auto works = [&](NodeId node) { return !has_failed_already(facts, node); };
  const auto votes = [&](NodeId node) {
    return works(node) && !has_node(facts.view.voteless, node);
  };
  const auto is_stalled = [&](NodeId node) { return has_node(facts.stalled, node); };
  if (std::ranges::all_of(stopping, is_stalled)) {
    return quorums.clear();
  }
  std::set<PartitionId> running;
  for (const auto& quorum : quorums) {
    if (quorum.keyspace == nullptr || quorum.keyspace->leaderless() || !quorum.lacks_leader ||
        holds_for_majority(quorum.members, votes)) {
      running.insert(quorum.partition);
    }
  }
  std::erase_if(quorums, [&](const Quorum& one) { return !running.contains(one.partition); });
}

std::string describe_problem(const Quorum& quorum) {
  if (quorum.margin() >= 0) {
    return "no leader has confirmed the voters";
  }
  std::string causes;
  for (const auto& [node, obstacle] : quorum.unusable) {
    causes += fmt::format("{}node {} {}", causes.empty() ? "" : ", ", node.value(), obstacle);
  }
  return fmt::format("{} of {} must remain {}, but {}", quorum.needed, name_nodes(quorum.members),
                     quorum.purpose, causes);
}

// One line for all partitions that have the same problem.
std::vector<std::string> describe_problems(const std::vector<Quorum>& quorums) {
  std::vector<std::string> lines;
  std::map<std::string, std::vector<const Quorum*>> alike;
  for (const auto& quorum : quorums) {
    const auto [found, is_new] = alike.try_emplace(describe_problem(quorum));
    if (is_new) {
      lines.push_back(found->first);
    }
    if (is_new || found->second.back()->partition != quorum.partition) {
      found->second.push_back(&quorum);
    }
  }
  for (auto& line : lines) {
    const auto& first = *alike.at(line).front();
    const auto more = alike.at(line).size() - 1;
    line = fmt::format(
        "{}{}: {}",
        first.keyspace == nullptr ? "the cluster's metadata"
                                  : fmt::format("partition {} of keyspace '{}'",
                                                first.partition.value(), first.keyspace->name),
        more == 0 ? "" : fmt::format(" and {} more partition{}", more, more == 1 ? "" : "s"), line);
  }
  if (const auto count = lines.size(); count > StopVerdict::kMaxReasons) {
    lines.resize(StopVerdict::kMaxReasons);
    lines.push_back(fmt::format("and {} more", count - StopVerdict::kMaxReasons));
  }
  return lines;
}

}  // namespace

std::vector<Quorum> list_quorums(const QuorumFacts& facts, const StopQuestion& question) {
  return QuorumLister(facts, question).run();
}

StopVerdict check_stop(const QuorumFacts& facts, const StopQuestion& question) {
  const auto stops = [&](NodeId node) { return has_node(question.nodes, node); };
  auto problems = list_quorums(facts, question);
  // Without a leader of group 0, which comes first, nobody can tell which outages are avoidable.
  const bool is_blind = question.ignores_unavoidable && problems.front().lacks_leader;
  if (question.ignores_unavoidable) {
    drop_unaffected(problems, facts, question.nodes);
  }
  std::erase_if(problems, [&](const Quorum& quorum) {
    return (quorum.margin() >= 0 && !quorum.lacks_leader) ||
           (quorum.keyspace != nullptr && std::ranges::none_of(quorum.members, stops));
  });
  if (!problems.empty()) {
    const bool is_lost = std::ranges::min(problems, {}, &Quorum::margin).margin() < 0;
    return {is_lost && !is_blind ? StopVerdict::Kind::kNo : StopVerdict::Kind::kUnknown,
            describe_problems(problems)};
  }
  for (const auto& [node, condition] : facts.conditions) {
    if (condition.table_version > facts.table.version) {
      return {StopVerdict::Kind::kUnknown,
              {fmt::format("node {} knows a newer placement than node {}", node.value(),
                           facts.view.self.value())}};
    }
  }
  return {};
}

}  // namespace kvorum::node
