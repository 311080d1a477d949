#include "node/control/transitions/controller.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

constexpr Duration kTransitionRetry = 250ms;  // for lost messages and proposals
constexpr Duration kSlowTransition = 1s;

}  // namespace

void TransitionController::on_metadata() {
  const bool had_transitions =
      std::exchange(has_transitions_, has_transition(cluster_.metadata.keyspaces()));
  if (had_transitions || has_transitions_) {
    announce_until_ = runtime_.now().mono + runtime_.options().heartbeat;
  }
  has_news_ = true;
  std::erase_if(attempts_, [this](const auto& entry) {
    const auto* keyspace = cluster_.metadata.keyspace_of(entry.first);
    return keyspace == nullptr || !keyspace->transition;
  });
  if (!has_transitions_) {
    retry_.cancel();
  }
}

void TransitionController::on_peer_up(NodeId node) {
  std::erase_if(attempts_,
                [node](const auto& entry) { return has_node(entry.second.request.nodes, node); });
  has_news_ = true;
}

void TransitionController::on_confirmation(NodeId from, const TransitionMessage& message) {
  const auto found = attempts_.find(message.keyspace);
  if (found != attempts_.end() && found->second.request.attempt == message.attempt &&
      found->second.request.step == message.step) {
    std::erase(found->second.awaited, from);
    has_news_ = true;
  }
}

// A new leader must first apply the earlier registrations and fences.
bool TransitionController::is_leader() {
  const auto& group = meta_.raft();
  return group.role() == raft::Role::kLeader && meta_.machine().applied_term() == group.term();
}

// Followers would otherwise learn of a transition's start and end with the next heartbeat. A slower
// one can be told only after it has acknowledged the entry, so this repeats for a while.
void TransitionController::announce_commit() {
  if (announce_until_ && (runtime_.now().mono > *announce_until_ || !is_leader())) {
    announce_until_.reset();
  }
  // Once in each iteration, because it has group 0 drained again.
  if (announce_until_ &&
      std::exchange(announced_in_, runtime_.iteration()) != runtime_.iteration()) {
    for (const auto node : cluster_.membership.nodes()) {
      meta_.mutable_raft().announce_commit(node);
    }
  }
}

void TransitionController::advance(std::vector<TransitionEnvelope>& out) {
  announce_commit();
  if (!has_transitions_ || !is_leader()) {
    return retry_.cancel();
  }
  if (std::exchange(term_, meta_.raft().term()) != meta_.raft().term()) {
    attempts_.clear();
  }
  const auto now = runtime_.now().mono;
  const bool retry = !retry_.is_set() || retry_.is_due(now);
  if (!std::exchange(has_news_, false) && !retry) {
    return;
  }
  if (retry) {
    retry_.set(now + kTransitionRetry);
    proposed_over_ = 0;
  }
  std::vector<PartitionId> complete;
  for (const auto& keyspace : cluster_.metadata.keyspaces().keyspaces) {
    if (keyspace.transition && advance(keyspace, retry, out)) {
      complete.push_back(keyspace.first_partition);
    }
  }
  if (!complete.empty()) {
    propose_end(complete);
  }
}

// A new or fenced node serves nothing before it has applied its next registration, which follows
// the transition in the log. A fence concerns only leaderless keyspaces.
std::vector<NodeId> TransitionController::participants(const Keyspace& keyspace) const {
  const auto& metadata = cluster_.metadata;
  auto nodes = cluster_.membership.nodes();
  std::erase_if(nodes, [&](NodeId node) {
    const auto* member = cluster_.membership.list().find(node);
    const auto state = member != nullptr ? member->state : MemberState::kActive;
    const auto replica = metadata.replicas().find(node);
    if (replica == metadata.replicas().end()) {
      return state >= MemberState::kStopping ||
             (state == MemberState::kJoining && !metadata.registered().contains(node));
    }
    return state >= MemberState::kStopping || (keyspace.leaderless() && replica->second.fenced);
  });
  return nodes;
}

bool TransitionController::advance(const Keyspace& keyspace, bool retry,
                                   std::vector<TransitionEnvelope>& out) {
  const auto nodes = participants(keyspace);
  auto [entry, is_new_step] = attempts_.try_emplace(keyspace.first_partition);
  auto& attempt = entry->second;
  if (is_new_step || attempt.transition != keyspace.transition->version ||
      attempt.placement != keyspace.placement.number || attempt.request.nodes != nodes) {
    const TransitionMessage request{.keyspace = keyspace.first_partition,
                                    .attempt = runtime_.random().next() | 1,
                                    .table = cluster_.metadata.keyspaces().version,
                                    .nodes = nodes};
    attempt = {keyspace.transition->version, keyspace.placement.number, request, nodes,
               runtime_.now().mono + kSlowTransition};
    is_new_step = true;
  } else if (attempt.awaited.empty() && keyspace.leaderless() && !KVORUM_MUTANT(kSkipReconcile) &&
             attempt.request.step == TransitionStep::kStoreTable) {
    attempt.request.step = TransitionStep::kReconcile;
    attempt.awaited = nodes;
    is_new_step = true;
  }
  for (const auto node : attempt.awaited) {
    if ((is_new_step || retry) && cluster_.membership.reaches(node)) {
      out.push_back({node, attempt.request});
    }
  }
  warn_if_slow(keyspace, attempt);
  return attempt.awaited.empty();
}

void TransitionController::warn_if_slow(const Keyspace& keyspace, Attempt& attempt) {
  if (attempt.awaited.empty() || runtime_.now().mono < attempt.warn_at) {
    return;
  }
  attempt.warn_at = Instant::max();
  const bool stores = attempt.request.step == TransitionStep::kStoreTable;
  runtime_.log(
      LogLevel::kWarn,
      fmt::format("keyspace '{}': a policy change waits for these nodes to {}: {}", keyspace.name,
                  stores ? "store it" : "complete anti-entropy", join_nodes(attempt.awaited)));
}

// The compare-and-set fails if anything in the table has changed, the transitions included.
void TransitionController::propose_end(const std::vector<PartitionId>& complete) {
  const auto& known = cluster_.metadata.keyspaces();
  if (proposed_over_ == known.version || meta_.has_proposals()) {
    return;
  }
  proposed_over_ = known.version;
  auto table = known;
  for (auto& keyspace : table.keyspaces) {
    if (std::ranges::count(complete, keyspace.first_partition) != 0) {
      keyspace.transition.reset();
    }
  }
  meta_.propose(TableUpdate(known, table).command(), ConnId());
}

}  // namespace kvorum::node
