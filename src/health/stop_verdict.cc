#include "health/stop_verdict.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "health/availability.h"
#include "health/phrases.h"

namespace kvorum::status {
namespace {

std::string describe_obstacle(const Obstacle& obstacle) {
  using Kind = Obstacle::Kind;
  switch (obstacle.kind) {
    case Kind::kNone:
      break;
    case Kind::kStops:
      return "would stop";
    case Kind::kRemoved:
      return "is removed";
    case Kind::kAway:
      return "is away (start or remove it)";
    case Kind::kDown:
      return "is down";
    case Kind::kStalledDisk:
      return "has a stalled disk";
    case Kind::kNoAnswer:
      return "does not answer";
    case Kind::kFullDisk:
      return "has a full disk";
    case Kind::kDefect:
      return fmt::format("reports {}", to_string(obstacle.defect));
    case Kind::kFenced:
      return "is fenced";
    case Kind::kNoVote:
      return "has no vote";
    case Kind::kNotFollowing:
      return "does not follow the leader";
    case Kind::kNoLink:
      return fmt::format("has no link to node {}", obstacle.peer.value());
  }
  return {};
}

std::string describe_shortfall(const QuorumCount& count) {
  std::string causes;
  for (const auto& [node, obstacle] : count.unusable) {
    causes += fmt::format("{}node {} {}", causes.empty() ? "" : ", ", node.value(),
                          describe_obstacle(obstacle));
  }
  const auto& rule = count.rule;
  return fmt::format("{} of {} must remain {}{}, but {}", rule.needed, name_nodes(rule.members),
                     rule.purpose.empty() ? "for a majority" : rule.purpose,
                     count.is_future ? " while its voters change" : "", causes);
}

class StopAssessor {
 public:
  StopAssessor(const HealthFacts& facts, const NodeIds& stopping, bool ignores_unavoidable)
      : facts_(facts),
        stopping_(stopping),
        ignores_unavoidable_(ignores_unavoidable),
        availability_(facts) {}

  StopVerdict run() && {
    const auto is_stalled = [this](NodeId id) {
      const auto node = std::ranges::find(facts_.nodes, id, &NodeFacts::id);
      return node != facts_.nodes.end() && has_alarm(*node, Condition::kDiskStalled);
    };
    if (ignores_unavoidable_ && std::ranges::all_of(stopping_, is_stalled)) {
      return {};
    }
    check(nullptr, facts_.metadata);
    for (const auto& keyspace : facts_.keyspaces) {
      for (const auto& partition : keyspace.partitions) {
        check(&keyspace, partition);
      }
    }
    if (reasons_.empty()) {
      return {};
    }
    // Without a leader of group 0, nobody can tell which outages are avoidable.
    const bool is_blind = ignores_unavoidable_ && !facts_.metadata.leader;
    return {is_lost_ && !is_blind ? StopVerdict::Kind::kNo : StopVerdict::Kind::kUnknown, lines()};
  }

 private:
  // One line stands for all partitions that have the same problem.
  struct Reason {
    std::string text;
    const KeyspaceFacts* keyspace = nullptr;  // of the first
    std::vector<PartitionId> partitions = {};
  };

  void check(const KeyspaceFacts* keyspace, const PartitionFacts& partition) {
    const bool is_leaderless = keyspace != nullptr && keyspace->is_leaderless;
    const bool lacks_leader = !is_leaderless && !partition.leader;  // so its voters may be outdated
    const auto stops = [this](NodeId node) { return has_node(stopping_, node); };
    const auto may_vote = [this](NodeId node) { return availability_.may_vote(node); };
    auto counts = availability_.count_quorums(partition, is_leaderless, stopping_);
    // The stop cannot make an outage worse, and a restart may be what ends it.
    if (ignores_unavoidable_ && keyspace != nullptr && lacks_leader &&
        std::ranges::none_of(counts, [&](const auto& one) { return one.rule.is_met(may_vote); })) {
      return;
    }
    for (auto& count : counts) {
      auto& rule = count.rule;
      if (keyspace != nullptr && std::ranges::none_of(rule.members, stops)) {
        continue;
      }
      // A quorum that needs all of its members even in a healthy cluster may lack one.
      const bool is_by_design = is_leaderless || partition.wanted_voters.size() <= 2;
      if (ignores_unavoidable_ && is_by_design && rule.needed == rule.members.size()) {
        --rule.needed;
      }
      if (!count.is_met()) {
        is_lost_ = true;
        add_reason(describe_shortfall(count), keyspace, partition.id);
      } else if (lacks_leader) {
        add_reason("no leader has confirmed the voters", keyspace, partition.id);
      }
    }
  }

  void add_reason(const std::string& text, const KeyspaceFacts* keyspace, PartitionId id) {
    const auto [found, is_new] = positions_.try_emplace(text, reasons_.size());
    if (is_new) {
      reasons_.push_back({text, keyspace});
    }
    if (auto& partitions = reasons_[found->second].partitions; is_new || partitions.back() != id) {
      partitions.push_back(id);
    }
  }

  std::vector<std::string> lines() const {
    std::vector<std::string> result;
    for (const auto& [text, keyspace, partitions] : reasons_) {
      if (result.size() == StopVerdict::kMaxReasons) {
        result.push_back(fmt::format("and {} more", reasons_.size() - StopVerdict::kMaxReasons));
        break;
      }
      const auto more = partitions.size() - 1;
      result.push_back(fmt::format(
          "{}{}: {}",
          keyspace == nullptr ? "the cluster's metadata"
                              : fmt::format("partition {} of keyspace '{}'",
                                            partitions.front().value(), keyspace->name),
          more == 0 ? "" : fmt::format(" and {} more partition{}", more, more == 1 ? "" : "s"),
          text));
    }
    return result;
  }

  const HealthFacts& facts_;
  const NodeIds& stopping_;
  bool ignores_unavoidable_;
  Availability availability_;
  bool is_lost_ = false;
  std::vector<Reason> reasons_;
  std::map<std::string, std::size_t> positions_;  // in reasons_
};

}  // namespace

StopVerdict assess_stop(const HealthFacts& facts, const NodeIds& stopping,
                        bool ignores_unavoidable) {
  return StopAssessor(facts, stopping, ignores_unavoidable).run();
}

}  // namespace kvorum::status
