#include "node/base/cluster/quorum_health.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "health/quorum_rule.h"
#include "node/base/cluster/forming.h"
#include "node/base/options.h"

namespace kvorum::node {

std::vector<NodeId> QuorumHealth::voteless() const {
  std::vector<NodeId> nodes;
  const auto& group = meta_.raft();
  for (const auto node : group.config().voters) {
    const auto peer = membership_.peers().find(node);
    const auto disk = metadata_.voting_disk(group.config(), node);
    if (node == runtime_.self()) {
      if (!group.votes()) {
        nodes.push_back(node);
      }
    } else if (peer != membership_.peers().end() && peer->second.up) {
      const auto& hello = peer->second.hello;
      const bool joined = hello.formation && !hello.votes;
      if (disk ? disk != hello.incarnation : joined) {
        nodes.push_back(node);
      }
    }
  }
  return nodes;
}

std::vector<NodeId> QuorumHealth::silent(std::vector<NodeId> nodes) const {
  std::erase_if(nodes, [this](NodeId node) { return peers_.answers(node); });
  return nodes;
}

std::vector<NodeId> QuorumHealth::stalled(std::vector<NodeId> nodes) const {
  std::erase_if(nodes, [this](NodeId node) {
    return !peers_.answers(node) || !peers_.has_stalled_disk(node);
  });
  return nodes;
}

// The log records that a new disk votes, so a node that may be behind cannot rule that out. A voter
// is behind only until a leader has had time to reach it.
bool QuorumHealth::may_have_regained_vote(NodeId node) const {
  const auto peer = membership_.peers().find(node);
  if (peer == membership_.peers().end() || peer->second.hello.blank ||
      KVORUM_MUTANT(kAdviseRecoveryWhileBehind)) {
    return false;
  }
  return !meta_.raft().votes() ||
         runtime_.now().mono < peer->second.up_since + runtime_.options().election_timeout;
}

std::string QuorumHealth::diagnosis() const {
  const bool alone =
      std::all_of(membership_.peers().begin(), membership_.peers().end(), [](const auto& known) {
        return known.second.hello.blank;  // else a leader will speak up
      });
  if (bootstrap_.is_blank() && !bootstrap_.formation() && !bootstrap_.may_vote() && alone) {
    if (!runtime_.options().init) {
      return "this node's data directory is empty, and it was started without --init: it is "
             "waiting for a cluster to join";
    }
    const auto nodes = bootstrap_.missing_nodes();
    return nodes.empty()
               ? std::string()
               : fmt::format(
                     "the cluster is not bootstrapped yet: waiting for {} to connect with {}. To "
                     "leave out a lost node, use --init --without {}; with --peers, start an empty "
                     "node under its name instead. If the cluster already "
                     "exists, start its other members or use --join",
                     name_nodes(nodes),
                     bootstrap_.is_restored() ? "the same backup" : "an empty data directory",
                     nodes.front().value());
  }
  const auto& group = meta_.raft();
  const auto& voters = group.config().voters;
  auto empty = voteless();
  auto gone = silent(voters);
  // These are connected, but send no probes until they have the metadata.
  std::erase_if(gone, [&empty](NodeId node) { return has_node(empty, node); });
  std::erase_if(empty, [this](NodeId node) { return may_have_regained_vote(node); });
  const auto stuck = stalled(voters);
  const auto counts = [&](NodeId node) {
    return !has_node(empty, node) && !has_node(gone, node) && !has_node(stuck, node);
  };
  if (group.leader() || status::QuorumRule::majority_of(voters).is_met(counts)) {
    return {};
  }
  const auto without_vote = empty.empty() ? "" : "; without a vote: " + name_nodes(empty);
  if (!gone.empty()) {
    return fmt::format("{} of the {} voters {} down or unreachable{}{}", name_nodes(gone),
                       voters.size(), gone.size() == 1 ? "is" : "are", without_vote,
                       stuck.empty() ? "" : "; stalled disk: " + name_nodes(stuck));
  }
  if (!stuck.empty()) {
    return fmt::format("{} a stalled disk{}", status::nodes_with_verb(stuck, "has", "have"),
                       without_vote);
  }
  return fmt::format(
      "{} started with an empty data directory and cannot vote, so no majority of the {} voters "
      "has the data: bring back the old directories, or run `kvorum recover`",
      name_nodes(empty), voters.size());
}

Error QuorumHealth::no_leader() const {
  const auto why = diagnosis();
  return {ErrorCode::kNoLeader, why.empty() ? why : why + "; nothing was done"};
}

Error QuorumHealth::not_formed() const {
  const auto why = diagnosis();
  const auto* const wait =
      bootstrap_.formation() && !bootstrap_.may_vote()
          ? "this node is receiving the cluster's data; if that lasts, most nodes may have lost "
            "their disks: run `kvorum status` against a node that has its data"
          : "the cluster is bootstrapping; try again in a moment";
  return {ErrorCode::kLoading, why.empty() ? wait : why};
}

void QuorumHealth::log_changes() {
  if (runtime_.now().mono - runtime_.started() < 1s) {
    return;  // the others have had no time to greet
  }
  auto why = diagnosis();
  if (!why.empty() && why != logged_) {
    runtime_.log(LogLevel::kWarn, why);
  }
  logged_ = std::move(why);
}

}  // namespace kvorum::node
