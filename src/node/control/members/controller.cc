#include "node/control/members/controller.h"

#include <fmt/format.h>

#include <algorithm>

#include "model/cluster/meta.h"
#include "node/base/cluster/metadata_group.h"
#include "node/control/members/member_plan.h"
#include "node/control/planning/home_voters.h"
#include "node/control/planning/placement_plan.h"
#include "node/control/planning/replacement.h"
#include "node/control/planning/replica_moves.h"

namespace kvorum::node {
namespace {

constexpr Duration kStopTimeout = 15s;

}  // namespace

void MemberController::tick() {
  log_changes();
  const auto& known = deps_.cluster.metadata.keyspaces();
  const bool stored = known.members.version != 0;
  const bool changing = stored && is_changing(known);
  if (changing) {
    deps_.observer.send_report();
  }
  if (!deps_.meta.raft().leader() || deps_.meta.has_proposals() ||
      !deps_.cluster.bootstrap.is_done()) {
    return;
  }
  const bool leads =
      deps_.meta.raft().role() == raft::Role::kLeader &&
      (changing || !stored || needs_home_voter(known) || needs_healing(known.members));
  if (leads || has_new_address() || deps_.observer.has_new_zone()) {
    auto table = known;
    if (has_new_address()) {
      auto& own = *table.members.find(deps_.runtime.self());
      own.address = deps_.cluster.membership.own_address();
      own.moved = true;
    } else if (deps_.observer.has_new_zone()) {
      set_zone(table, deps_.runtime.self(), deps_.runtime.options().zone, deps_.observer.view());
    } else {
      lead(table);
    }
    propose(table);
  }
}

// Not while it replays old lists.
bool MemberController::has_new_address() const {
  const auto& list = deps_.cluster.metadata.keyspaces().members;
  const auto* own = list.find(deps_.runtime.self());
  return own != nullptr && list.version == deps_.cluster.membership.list().version &&
         own->address != deps_.cluster.membership.own_address();
}

bool MemberController::needs_healing(const MemberList& list) const {
  return std::ranges::any_of(list.members, [this](const ClusterMember& member) {
    return member.away || deps_.observer.clocks().is_away(member);
  });
}

void MemberController::update_marks(KeyspaceTable& table) const {
  for (const auto& member : table.members.members) {
    set_away(table, member.id, deps_.observer.clocks().is_away(member));
  }
}

void MemberController::lead(KeyspaceTable& table) {
  if (table.members.version == 0) {
    return store_founders(table, deps_.cluster.membership);
  }
  const auto now = deps_.runtime.now().mono;
  if (table.members.in_state(MemberState::kStopping).empty()) {
    stopping_since_.reset();
  } else if (!stopping_since_) {
    stopping_since_ = now;
  }
  const auto view = deps_.observer.view();
  update_marks(table);
  replace_absent_voter(table, view);
  if (!is_changing(table)) {
    add_home_voter(table, view);
    return advance_replica_moves(table, view);
  }
  advance_members(table, view, stopping_since_.value_or(now) + kStopTimeout <= now);
  for (auto& keyspace : table.keyspaces) {
    if (keyspace.leaderless()) {
      advance_placement(keyspace, table.members, view);
    }
  }
  advance_replica_moves(table, view);
}

void MemberController::propose(KeyspaceTable& table) {
  if (const auto& known = deps_.cluster.metadata.keyspaces(); table != known) {
    check_member_transitions(known.members, table.members);
    deps_.meta.propose(TableUpdate(known, table).command(), ConnId());
  }
}

void MemberController::log_changes() {
  const auto& list = deps_.cluster.membership.list();
  if (list.version == logged_.version) {
    return;
  }
  const auto before = std::exchange(logged_, list);
  for (const auto& member : list.members) {
    const auto* was = before.find(member.id);
    if (before.version != 0 && (was == nullptr || *was != member)) {
      deps_.runtime.log(
          LogLevel::kInfo,
          fmt::format("members: node {} at {} is {}{}, as a {}", member.id.value(),
                      member.address.client_text(), to_string(member.state),
                      member.away ? " and away" : "", member.voter ? "voter" : "learner"));
    }
  }
  for (const auto& member : before.members) {
    if (list.find(member.id) == nullptr) {
      deps_.runtime.log(LogLevel::kInfo,
                        fmt::format("members: node {} is removed", member.id.value()));
    }
  }
}

}  // namespace kvorum::node
