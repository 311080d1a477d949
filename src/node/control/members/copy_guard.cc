#include "node/control/members/copy_guard.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/mutant.h"
#include "health/phrases.h"
#include "node/base/cluster/identity.h"
#include "node/control/members/messages.h"

namespace kvorum::node {
namespace {

constexpr ConnId kCopyGuardOwner(ConnId::rep{1} << 61);
constexpr Duration kCopySurveyInterval = 1s;

}  // namespace

Result<void> CopyGuard::open(const store::Store& store) {
  return is_marked_as_copy(store, deps_.runtime.options().incarnation).transform([this](bool is) {
    if (is && !KVORUM_MUTANT(kCopyVotesAtOnce)) {
      state_ = State::kWaiting;
      deps_.runtime.log(LogLevel::kWarn,
                        "this data directory is a copy, so the node takes no part in Raft until it "
                        "has met every voter");
    }
  });
}

std::string CopyGuard::note() const {
  const auto unmet = is_waiting() ? unmet_voters() : std::vector<NodeId>();
  return unmet.empty() ? std::string()
                       : fmt::format(
                             "node {} runs on a copy of its data directory, and does not vote "
                             "until it has met {}",
                             deps_.runtime.self().value(), status::name_nodes(unmet));
}

bool CopyGuard::prepare(Partition& partition) {
  if (const auto promise = promises_.find(partition.id()); promise != promises_.end()) {
    partition.mutable_raft().inherit(promise->second, partition.log_now(deps_.runtime.now()));
  }
  return !is_waiting();
}

void CopyGuard::tick() {
  if (state_ == State::kCatchingUp && has_caught_up()) {
    state_ = State::kOriginal;
    promises_.clear();
    is_mark_obsolete_ = true;
  }
  if (!is_waiting()) {
    return;
  }
  survey_peers();
  const auto& runtime = deps_.runtime;
  if (deps_.recovery.is_pending()) {
    std::erase_if(surveys_,
                  [this](const auto& one) { return !deps_.cluster.membership.is_up(one.first); });
    end_waiting();
  } else if (const auto unmet = unmet_voters(); unmet.empty()) {
    end_waiting();
  } else if (!others_have_leaders()) {
    no_leader_at_ = runtime.now().mono;
  } else if (runtime.now().mono >=
             std::max(no_leader_at_, runtime.started()) + runtime.options().vote_again_after) {
    deps_.rollback.fence(fmt::format(
        "this node runs on a copy of its data directory, and cannot compare it with that of {}",
        status::name_nodes(unmet)));
  }
}

void CopyGuard::persist(store::Batch& batch) {
  if (std::exchange(is_mark_obsolete_, false)) {
    batch.operations.push_back(clear_copy_mark());
  }
}

void CopyGuard::survey_peers() {
  auto& queries = deps_.cluster.queries;
  const auto now = deps_.runtime.now().mono;
  const bool is_due = now >= ask_at_;
  if (!is_due && !queries.settled(kCopyGuardOwner)) {
    return;
  }
  for (const auto& [query, answer] : queries.take(kCopyGuardOwner)) {
    if (auto survey = answer && !answer->refused ? Survey::decode(answer->reply) : std::nullopt) {
      surveys_.insert_or_assign(query.to, std::move(*survey));
    }
  }
  const auto self = deps_.runtime.self();
  for (const auto node : deps_.cluster.membership.nodes()) {
    if (node != self && deps_.cluster.membership.is_up(node) &&
        (is_due || !surveys_.contains(node))) {
      queries.ask(kCopyGuardOwner,
                  MembersMessage{MembersMessage::Type::kSurvey, {}}.to_query(self, node));
      ask_at_ = now + kCopySurveyInterval;
    }
  }
}

// The copy's own configurations may be outdated. Any member may vote in a placed group of which
// neither it nor the nodes that have answered know.
std::vector<NodeId> CopyGuard::unmet_voters() const {
  std::set<NodeId> voters;
  bool has_placed_groups = !deps_.cluster.metadata.placed_keyspaces().empty();
  for (const auto& [id, partition] : deps_.partitions) {
    voters.insert_range(partition->raft().config().voters);
  }
  for (const auto& [node, survey] : surveys_) {
    has_placed_groups = has_placed_groups || survey.knows_placement();
    for (const auto& [id, group] : survey.groups) {
      voters.insert_range(group.voters);
    }
  }
  const auto& membership = deps_.cluster.membership;
  const auto lost = membership.list().in_state(MemberState::kLost);
  auto unmet = membership.nodes();
  std::erase_if(unmet, [&](NodeId node) {
    return node == deps_.runtime.self() || surveys_.contains(node) || has_node(lost, node) ||
           (!has_placed_groups && !voters.contains(node));
  });
  return unmet;
}

// A new disk regains its vote only in groups that have a majority without it. A waiting
// copy knows a leader only if it is the group's sole voter.
bool CopyGuard::others_have_leaders() const {
  return !deps_.partitions.any([this](const Partition& partition) {
    const auto knows_leader = [&](const auto& one) {
      const auto group = one.second.groups.find(partition.id());
      return deps_.cluster.membership.is_up(one.first) && group != one.second.groups.end() &&
             group->second.has_leader;
    };
    const bool is_needed = partition.id() == kMetaPartition || partition.raft().votes();
    return is_needed && (partition.raft().leader() || std::ranges::none_of(surveys_, knows_leader));
  });
}

// Only the logs of voters count, because no other node could win an election with its log.
void CopyGuard::end_waiting() {
  for (const auto& [node, survey] : std::exchange(surveys_, {})) {
    for (const auto& [id, group] : survey.groups) {
      auto& promise = promises_[id];
      promise.term = std::max(promise.term, group.term);
      if (has_node(group.voters, node) && !group.is_partial &&
          !KVORUM_MUTANT(kCopyVotesForAnyLog) &&
          std::pair(group.last_term, group.last_index) >
              std::pair(promise.last_term, promise.last_index)) {
        promise.last_term = group.last_term;
        promise.last_index = group.last_index;
      }
    }
  }
  deps_.cluster.queries.take(kCopyGuardOwner);
  state_ = State::kCatchingUp;
  for (const auto& [id, partition] : deps_.partitions) {
    prepare(*partition);
  }
  deps_.runtime.log(LogLevel::kInfo, "this node takes part in Raft again");
}

// Until group 0 is applied that far, the node may yet have to open groups that its original had.
bool CopyGuard::has_caught_up() const {
  return !deps_.partitions.any([this](const Partition& partition) {
    const auto promise = promises_.find(partition.id());
    const auto& group = partition.raft();
    if (promise == promises_.end() || group.may_be_rolled_back()) {
      return group.may_be_rolled_back();
    }
    const auto& machine = partition.machine();
    const auto reached = partition.id() == kMetaPartition
                             ? std::pair(machine.applied_term(), machine.applied())
                             : std::pair(group.last_term(), group.last_index());
    return group.term() < promise->second.term ||
           reached < std::pair(promise->second.last_term, promise->second.last_index);
  });
}

}  // namespace kvorum::node
