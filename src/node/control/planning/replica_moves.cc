#include "node/control/planning/replica_moves.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/mutant.h"
#include "model/keyspaces/partitions.h"
#include "node/base/cluster/forming.h"
#include "node/base/cluster/leader_zones.h"
#include "node/base/cluster/metadata.h"
#include "node/control/planning/placement_plan.h"
#include "node/control/planning/replacement.h"
#include "node/control/planning/spread.h"
#include "node/control/planning/zones.h"

namespace kvorum::node {
namespace {

// Once a configuration with this number is committed, no leader follows an older placement.
bool is_move_complete(const Keyspace& keyspace, PartitionId id, const ClusterView& view) {
  const auto& placement = keyspace.placement;
  const auto i = keyspace.ordinal(id);
  const auto group = view.groups.find(id);
  if (group == view.groups.end() || group->second.config.placement != placement.number) {
    return false;
  }
  // A node that is down, or whose disk is full or stalled, cannot answer its writes.
  const auto is_drained = [&](NodeId node) {
    const auto report = view.placement_reports.find(node);
    return report == view.placement_reports.end() || report->second.disk_room == 0 ||
           has_node(view.health.silent, node) ||
           (report->second.placement_of(keyspace) == placement.number &&
            std::ranges::count(report->second.unready, id) == 0);
  };
  return (group->second.config.voters == placement.replicas[i] || KVORUM_MUTANT(kEarlyDeletion)) &&
         std::ranges::all_of(nodes_except(placement.others[i], placement.replicas[i]), is_drained);
}

// A wanted node arrives unless its replica is known to be complete. A leaving one may be the rest
// of a cancelled move, so only its vote shows that. Returns false, and changes nothing, if no
// earlier holder would remain.
bool retarget(Keyspace& keyspace, PartitionId id, const std::vector<NodeId>& wanted,
              const ClusterView& view) {
  auto& placement = keyspace.placement;
  const auto i = keyspace.ordinal(id);
  const auto group = view.groups.find(id);
  const auto is_complete = [&](NodeId node) {
    const auto residence = placement.residence(i, node);
    const bool votes = group != view.groups.end() && has_node(group->second.config.voters, node);
    return residence == Residence::kResident ||
           (residence == Residence::kLeaving && (votes || KVORUM_MUTANT(kIncompleteResident)));
  };
  auto earlier = placement.holders(i);
  std::erase_if(earlier, [&](NodeId node) { return has_node(wanted, node) && !is_complete(node); });
  if (earlier.empty()) {
    return false;
  }
  placement.others[i] = std::move(earlier);
  placement.replicas[i] = wanted;
  return true;
}

void end_replica_moves(Keyspace& keyspace, const ClusterView& view) {
  auto& placement = keyspace.placement;
  placement.phase = MovePhase::kCopy;
  placement.others.resize(keyspace.partitions);
  for (const auto id : partitions_of(keyspace)) {
    if (is_move_complete(keyspace, id, view)) {
      placement.others[keyspace.ordinal(id)].clear();
    }
  }
}

std::set<NodeId> receiving_nodes(const std::vector<Keyspace*>& placed, const MemberList& list,
                                 const ClusterView& view) {
  const bool skips_stuck = !KVORUM_MUTANT(kHealBlocksReceiver);
  const auto active = list.in_state(MemberState::kActive);
  const auto present = skips_stuck ? nodes_except(active, absent_members(list, view)) : active;
  std::set<NodeId> receiving;
  for (const auto* keyspace : placed) {
    for (const auto id : partitions_of(*keyspace)) {
      const auto i = keyspace->ordinal(id);
      const auto arriving = keyspace->placement.holders(i, Residence::kArriving);
      // A move that cannot finish, or has to be planned again, must not block others.
      if (nodes_except(keyspace->placement.replicas[i], active).empty() &&
          nodes_except(arriving, present).empty() &&
          (!skips_stuck || has_working_majority(id, view))) {
        receiving.insert(arriving.begin(), arriving.end());
      }
    }
  }
  return receiving;
}

void begin_replacements(KeyspaceTable& table, const ClusterView& view) {
  if (away_members(table.members).empty()) {
    return;
  }
  const auto placed = placed_in(table);
  auto receiving = receiving_nodes(placed, table.members, view);
  for (auto* const keyspace : placed) {
    auto& placement = keyspace->placement;
    const auto number = placement.number;
    for (const auto id : partitions_of(*keyspace)) {
      const auto next = find_replica_replacement(table, *keyspace, id, receiving, view);
      if (next.to && receiving.insert(next.to).second) {
        auto wanted = placement.replicas[keyspace->ordinal(id)];
        std::ranges::replace(wanted, next.from, next.to);
        std::ranges::sort(wanted);
        if (retarget(*keyspace, id, wanted, view)) {
          placement.number = number + 1;
        }
      }
    }
  }
}

// Each node receives one partition at a time. Those that have lost a replica come first.
void begin_replica_moves(const std::vector<Keyspace*>& placed, const ReplicaPlan& plan,
                         const MemberList& list, const ClusterView& view) {
  const auto active = list.in_state(MemberState::kActive);
  const auto absent = absent_members(list, view);
  auto receiving = receiving_nodes(placed, list, view);
  std::set<KeyspaceId> changed;
  for (const bool is_urgent : {true, false}) {
    for (auto* const keyspace : placed) {
      auto& placement = keyspace->placement;
      for (const auto id : partitions_of(*keyspace)) {
        const auto i = keyspace->ordinal(id);
        const auto& wanted = plan.replicas.at(keyspace->id)[i];
        const bool is_due = is_urgent ? !nodes_except(placement.replicas[i], active).empty()
                                      : !placement.is_moving(i);
        const auto receivers = nodes_except(wanted, placement.holders(i));
        const auto can_receive = [&](NodeId node) {
          return !receiving.contains(node) && !receiving_obstacle(node, id, false, view).exists();
        };
        const auto added = nodes_except(wanted, placement.replicas[i]);
        if (is_due && wanted != placement.replicas[i] && nodes_except(added, absent) == added &&
            std::ranges::all_of(receivers, can_receive) && retarget(*keyspace, id, wanted, view)) {
          placement.number += changed.insert(keyspace->id).second ? 1 : 0;
          receiving.insert(receivers.begin(), receivers.end());
        }
      }
    }
  }
}

std::vector<NodeId> present_members(const MemberList& list, const ClusterView& view) {
  return nodes_except(list.in_state(MemberState::kActive), absent_members(list, view));
}

Result<void> check_enough_present(const MemberList& list, std::size_t replicas,
                                  const ClusterView& view) {
  const auto domains = failure_domains(list);
  const auto limit = replicas_per_domain(domains, list.in_state(MemberState::kActive), replicas);
  if (pick_across(domains, present_members(list, view), limit).size() < replicas) {
    return fail(ErrorCode::kBusy, "replicas={} needs members that are away: {}", replicas,
                name_nodes(absent_members(list, view)));
  }
  return {};
}

// Only healing leaves a single placed keyspace uneven.
bool is_single_and_even(KeyspaceTable table, const ClusterView& view) {
  const auto placed = placed_in(table);
  auto& first = *placed.front();
  const bool was_planned = !std::exchange(first.placement.nodes, {}).empty();
  return placed.size() == 1 && (!was_planned || plan_replicas(table, view).replicas.at(first.id) ==
                                                    first.placement.replicas);
}

Result<void> request_rebalancing(KeyspaceTable& table, const ClusterView& view) {
  if (is_single_and_even(table, view)) {
    return {};
  }
  const auto placed = placed_in(table);
  const auto down = nodes_except(present_members(table.members, view), view.up);
  if (!down.empty()) {
    return fail(ErrorCode::kBusy, "rebalancing needs all nodes, and {} cannot be reached",
                name_nodes(down));
  }
  std::ranges::for_each(placed, [](Keyspace* one) { one->placement.nodes.clear(); });
  return {};
}

// Placed keyspaces move independently of one another.
bool blocks_replicas_change(KeyspaceTable table, KeyspaceId id) {
  std::erase_if(table.keyspaces,
                [id](const Keyspace& one) { return one.is_placed() && one.id != id; });
  return is_changing(table);
}

// Of all replicas that the keyspace will have, those that are in place.
MoveStatus replica_progress(const Keyspace& keyspace, const ReplicaPlan& plan,
                            const ClusterView& view) {
  MoveStatus progress;
  progress.counts_bytes = true;
  std::set<NodeId> receivers;
  for (const auto id : partitions_of(keyspace)) {
    const auto bytes = view.groups.contains(id) ? view.groups.at(id).bytes : 0;
    for (const auto node : plan.replicas.at(keyspace.id)[keyspace.ordinal(id)]) {
      const auto residence = keyspace.placement.residence(keyspace.ordinal(id), node);
      ++progress.summary.total;
      progress.total_bytes += bytes;
      if (residence == Residence::kResident) {
        ++progress.summary.done;
        progress.done_bytes += bytes;
        continue;
      }
      receivers.insert(node);
      if (const auto report = view.placement_reports.find(node);
          report != view.placement_reports.end() && report->second.arriving.contains(id)) {
        progress.done_bytes += std::min(bytes, report->second.arriving.at(id));
      }
      if (!progress.obstacle.exists()) {
        progress.obstacle = receiving_obstacle(node, id, residence != Residence::kNone, view);
      }
    }
  }
  progress.summary.waiting_for = join_nodes({receivers.begin(), receivers.end()});
  return progress;
}

// The nodes that are down explain a wait best.
MoveStatus leaderless_progress(const Keyspace& keyspace, const MemberList& list,
                               const ClusterView& view) {
  const auto progress = progress_of(keyspace, list, view);
  auto nodes = progress.unaware;
  nodes.insert(nodes.end(), progress.busy.begin(), progress.busy.end());
  const auto is_up = [&view](NodeId node) { return has_node(view.up, node); };
  if (!std::ranges::all_of(nodes, is_up)) {
    std::erase_if(nodes, is_up);
  }
  std::ranges::sort(nodes);
  return {{{}, {}, progress.copied, progress.total, join_nodes(nodes)}};
}

}  // namespace

Result<void> set_replicas(KeyspaceTable& table, KeyspaceId id, std::size_t replicas,
                          const ClusterView& view) {
  auto& keyspace = *std::ranges::find(table.keyspaces, id, &Keyspace::id);
  auto& placement = keyspace.placement;
  const auto active = table.members.in_state(MemberState::kActive);
  if (placement.wanted_n == replicas) {
    return request_rebalancing(table, view);
  }
  if (blocks_replicas_change(table, id)) {
    return fail(
        ErrorCode::kBusy,
        "one change at a time: nodes or replicas are still changing; run `kvorum members wait`");
  }
  if (replicas > active.size()) {
    return fail(ErrorCode::kGeneric, "replicas={}: the cluster has only {} nodes", replicas,
                active.size());
  }
  const auto present = present_members(table.members, view);
  if (const auto down = nodes_except(present, nodes_except(view.up, view.voteless));
      !down.empty()) {
    return fail(ErrorCode::kBusy, "changing replicas needs all nodes, and {} cannot vote now",
                name_nodes(down));
  }
  if (auto enough = check_zones(table.members, replicas); !enough) {
    return enough;
  }
  if (auto enough = check_enough_present(table.members, replicas, view); !enough) {
    return enough;
  }
  if (const auto level = level_beyond(keyspace, replicas)) {
    return fail(ErrorCode::kLevel,
                "keyspace '{}' has a policy with the level {}, which replicas={} cannot provide",
                keyspace.name, to_string(*level), replicas);
  }
  const bool is_first = !keyspace.is_placed();
  placement.wanted_n = static_cast<std::uint8_t>(replicas);
  placement.nodes.clear();
  if (is_first) {
    placement.number = 1;
    placement.phase = MovePhase::kCopy;
    placement.others = placement.replicas = Placement::Sets(keyspace.partitions, active);
    placement.replicas = plan_replicas(table, view).replicas.at(id);
  }
  return {};
}

void advance_replica_moves(KeyspaceTable& table, const ClusterView& view) {
  const auto placed = placed_in(table);
  const auto active = table.members.in_state(MemberState::kActive);
  for (auto* const keyspace : placed) {
    end_replica_moves(*keyspace, view);
  }
  begin_replacements(table, view);
  const auto plan = plan_replicas(table, view);
  begin_replica_moves(placed, plan, table.members, view);
  for (auto* const keyspace : placed) {
    auto& placement = keyspace->placement;
    const bool is_planned = placement.replicas == plan.replicas.at(keyspace->id) &&
                            !plan.provisional.contains(keyspace->id) &&
                            (!plan.awaits_sizes || placement.nodes == active);
    placement.nodes = is_planned ? active : std::vector<NodeId>();
    if (std::ranges::all_of(placement.others, std::ranges::empty)) {
      placement.phase = MovePhase::kStable;
      placement.others.clear();
      placement.complete = placement.number;
    }
  }
}

void set_away(KeyspaceTable& table, NodeId node, bool is_away) {
  const bool was_away = std::exchange(table.members.find(node)->away, is_away);
  if (is_away || !was_away) {
    return;
  }
  for (auto* const keyspace : placed_in(table)) {
    if (KVORUM_MUTANT(kHealMovesBack)) {
      keyspace->placement.nodes.clear();
    } else if (has_node(home_nodes(*keyspace, table.members), node)) {
      request_home_replicas(*keyspace, table.members);
    }
  }
}

bool has_wanted_voters(const KeyspaceTable& table, const ClusterView& view) {
  return std::ranges::all_of(placed_in(table), [&view](const Keyspace* keyspace) {
    const auto ids = partitions_of(*keyspace);
    return std::all_of(ids.begin(), ids.end(), [&](PartitionId id) {
      return view.groups.contains(id) &&
             view.groups.at(id).config.voters == keyspace->replicas(id, {});
    });
  });
}

std::optional<Level> level_beyond(const Keyspace& keyspace, std::size_t nodes) {
  // An ordered keyspace waits for a majority of the voters, and never for more.
  const auto limit = keyspace.leaderless() ? nodes : std::min(nodes, kMaxVoters) / 2 + 1;
  const auto exceeds = [limit](const Level& level) { return std::max(level.w, level.r) > limit; };
  if (keyspace.level && exceeds(*keyspace.level)) {
    return keyspace.level;
  }
  const auto policies = keyspace.prefixes.all();
  const auto found = std::ranges::find_if(policies, exceeds, &PrefixPolicy::level);
  return found == policies.end() ? std::nullopt : std::optional(found->level);
}

std::vector<const Keyspace*> unsettled_keyspaces(const KeyspaceTable& table) {
  const auto active = table.members.in_state(MemberState::kActive);
  std::vector<const Keyspace*> found;
  for (const auto& keyspace : table.keyspaces) {
    if ((keyspace.leaderless() || keyspace.is_placed()) &&
        (keyspace.placement.is_moving() || keyspace.placement.nodes != active)) {
      found.push_back(&keyspace);
    }
  }
  return found;
}

bool is_changing(const KeyspaceTable& table) {
  return table.members.in_state(MemberState::kActive).size() != table.members.members.size() ||
         !unsettled_keyspaces(table).empty();
}

std::vector<MoveStatus> describe_moves(const KeyspaceTable& table, const ClusterView& view) {
  const auto unsettled = unsettled_keyspaces(table);
  const auto plan = unsettled.empty() ? ReplicaPlan() : plan_replicas(table, view);
  std::vector<MoveStatus> moves;
  for (const auto* keyspace : unsettled) {
    auto& move = moves.emplace_back(keyspace->leaderless()
                                        ? leaderless_progress(*keyspace, table.members, view)
                                        : replica_progress(*keyspace, plan, view));
    move.summary.keyspace = keyspace->name;
    move.summary.phase =
        keyspace->placement.is_moving() ? to_string(keyspace->placement.phase) : "pending";
  }
  return moves;
}

}  // namespace kvorum::node
