#include "node/control/planning/placement_plan.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "node/control/planning/spread.h"

namespace kvorum::node {
namespace {

using NodeSet = std::vector<NodeId>;

NodeSet skipped_members(const MemberList& list, const ClusterView& view) {
  NodeSet nodes;
  for (const auto& member : list.members) {
    if (member.state == MemberState::kLost || has_node(view.fenced, member.id)) {
      nodes.push_back(member.id);
    }
  }
  return nodes;
}

bool all_among(const NodeSet& set, const NodeSet& nodes) {
  return std::ranges::all_of(set, [&](NodeId node) { return has_node(nodes, node); });
}

// Whether the data would go to a node that cannot take it, or be left with none that has it.
bool is_doomed(const Placement& placement, const NodeSet& skipped) {
  for (std::size_t i = 0; i < placement.replicas.size(); ++i) {
    const auto& old = placement.replicas[i];
    const auto& next = placement.others[i];
    const auto is_new_and_skipped = [&](NodeId node) {
      return has_node(skipped, node) && !has_node(old, node);
    };
    if (std::ranges::any_of(next, is_new_and_skipped) ||
        (all_among(next, skipped) && !all_among(old, skipped))) {
      return true;
    }
  }
  return false;
}

void begin_move(Keyspace& keyspace, const MemberList& list, const NodeSet& skipped) {
  auto& placement = keyspace.placement;
  const auto active = list.in_state(MemberState::kActive);
  if (placement.nodes == active) {
    return;
  }
  const auto n = std::min<std::size_t>(placement.wanted_n, active.size());
  auto target = spread_replicas(placement.replicas, n, active, skipped, replica_zones(list));
  const bool ignores_zones = !target;  // for now: it is planned again when their nodes return
  if (ignores_zones) {
    target = spread_replicas(placement.replicas, n, active, skipped);
  }
  if (!target) {
    return;
  }
  auto next = placement;
  next.nodes = ignores_zones ? NodeSet() : active;
  if (*target != placement.replicas) {
    next.others = std::move(*target);
    next.skipped = skipped;
    next.phase = MovePhase::kCopy;
    ++next.number;
  }
  if (!next.is_moving() || !is_doomed(next, skipped)) {
    placement = std::move(next);
  }
}

// The rounds that a phase relies on must begin after all nodes have stopped listening to the nodes
// that it skips, so the phase before it is repeated.
void change_skipped(Placement& placement, const NodeSet& skipped) {
  const bool switched = placement.phase >= MovePhase::kSwitch;
  if (!switched && is_doomed(placement, skipped)) {
    placement.nodes.clear();  // the old replicas stay, until the next plan
    placement.phase = MovePhase::kSwitch;
  } else if (placement.phase == MovePhase::kSync || placement.phase == MovePhase::kDrain) {
    placement.phase = switched ? MovePhase::kSwitch : MovePhase::kJoint;
  }
  // Also if the move was abandoned just now: a partition's new replicas may be all that is left.
  const bool may_swap = placement.phase >= MovePhase::kSwitch;
  for (std::size_t i = 0; may_swap && i < placement.replicas.size(); ++i) {
    if (all_among(placement.replicas[i], skipped) && !all_among(placement.others[i], skipped)) {
      std::swap(placement.replicas[i], placement.others[i]);  // only the others have data left
      placement.nodes.clear();
    }
  }
  placement.skipped = skipped;
  ++placement.number;
}

void end_phase(Keyspace& keyspace) {
  auto& placement = keyspace.placement;
  placement.complete = placement.number++;
  if (placement.phase == MovePhase::kDrain) {
    placement.phase = MovePhase::kStable;
    placement.others.clear();
    placement.skipped.clear();
    return;
  }
  if (placement.phase == MovePhase::kCopy && KVORUM_MUTANT(kBetweenPlacements)) {
    placement.phase = MovePhase::kSync;
  }
  placement.phase = static_cast<MovePhase>(static_cast<int>(placement.phase) + 1);
  if (placement.phase == MovePhase::kSwitch) {
    std::swap(placement.replicas, placement.others);
    keyspace.n = static_cast<std::uint8_t>(placement.replicas.front().size());
  }
}

// A move copies only the writes that have survived, so sessions still need proof of them after it.
void record_former_writers(Placement& placement, const MemberList& list) {
  const auto lost = list.in_state(MemberState::kLost);
  const bool has_switched = placement.phase >= MovePhase::kSwitch;
  for (std::size_t i = 0; i < placement.replicas.size(); ++i) {
    const auto& replicas = placement.replicas[i];
    auto writers = replicas;
    if (placement.phase >= MovePhase::kSync) {
      writers.insert(writers.end(), placement.others[i].begin(), placement.others[i].end());
    }
    for (const auto node : writers) {
      const bool leaves = has_node(lost, node) || (has_switched && !has_node(replicas, node));
      if (leaves && !has_node(placement.former_in(i), node)) {
        placement.former.resize(placement.replicas.size());
        auto& former = placement.former[i];
        former.insert(std::ranges::lower_bound(former, node), node);
      }
    }
  }
}

void check_placement_step(const Placement& before, const Placement& after) {
  const bool changed = after.phase != before.phase || after.replicas != before.replicas ||
                       after.others != before.others || after.skipped != before.skipped;
  CHECK(!changed || after.number == before.number + 1, "a new placement needs a new number");
  CHECK_EQ(after.replicas.size(), before.replicas.size());
  CHECK_EQ(after.others.size(), after.is_moving() ? after.replicas.size() : 0);
  for (std::size_t i = 0; i < after.replicas.size(); ++i) {
    CHECK(after.replicas[i] == before.replicas[i] ||
              (before.is_moving() && after.replicas[i] == before.others[i]),
          "partition {} switches to replicas that were not part of its move", i);
  }
}

}  // namespace

MoveProgress progress_of(const Keyspace& keyspace, const MemberList& list,
                         const ClusterView& view) {
  const auto& placement = keyspace.placement;
  const auto skipped = skipped_members(list, view);
  MoveProgress progress;
  for (const auto& member : list.members) {
    const auto id = member.id;
    std::uint64_t held = 0;
    for (std::size_t i = 0; i < placement.others.size(); ++i) {
      held += has_node(placement.replicas[i], id) || has_node(placement.others[i], id) ? 1 : 0;
    }
    // A node serves nothing before it has registered.
    if (has_node(skipped, id) || member.state == MemberState::kStopping ||
        (held == 0 && !has_node(view.replicas, id))) {
      continue;
    }
    MemberReport::Move move;
    if (const auto report = view.reports.find(id);
        report != view.reports.end() && report->second.moves.contains(keyspace.first_partition)) {
      move = report->second.moves.at(keyspace.first_partition);
    }
    const bool knows = move.placement == placement.number;
    progress.total += held;
    progress.copied += knows ? std::min(move.copied, held) : 0;
    if (!knows) {
      progress.unaware.push_back(id);
    } else if (move.copied < held) {
      progress.busy.push_back(id);
    }
  }
  return progress;
}

void advance_placement(Keyspace& keyspace, const MemberList& list, const ClusterView& view) {
  const auto progress = progress_of(keyspace, list, view);
  const auto skipped = skipped_members(list, view);
  if (!progress.unaware.empty()) {
    return;
  }
  record_former_writers(keyspace.placement, list);
  const auto before = keyspace.placement;
  if (!keyspace.placement.is_moving()) {
    begin_move(keyspace, list, skipped);
  } else if (keyspace.placement.skipped != skipped) {
    change_skipped(keyspace.placement, skipped);
  } else if (progress.busy.empty()) {
    end_phase(keyspace);
  }
  record_former_writers(keyspace.placement, list);
  check_placement_step(before, keyspace.placement);
}

}  // namespace kvorum::node
