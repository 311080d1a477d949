#include "node/control/members/member_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "health/quorum_rule.h"
#include "model/error_markers.h"
#include "model/keyspaces/partitions.h"
#include "node/base/cluster/forming.h"
#include "node/base/cluster/metadata.h"
#include "node/control/planning/replica_plan.h"
#include "node/control/planning/voter_plan.h"
#include "node/control/planning/zones.h"

namespace kvorum::node {
namespace {

bool holds_leaderless_data(const KeyspaceTable& table, NodeId node) {
  return std::ranges::any_of(table.keyspaces, [node](const Keyspace& one) {
    return one.leaderless() && !one.use.is_unused() && one.placement.names(node);
  });
}

// A member that is connected, but is frozen or has a stalled disk, can neither vote nor move data.
ClusterView with_silent_as_down(ClusterView view) {
  view.up = nodes_except(view.up, view.health.silent);
  return view;
}

bool is_pending(const ClusterMember& member) {
  return member.state != MemberState::kActive && member.state != MemberState::kLost;
}

std::string how_to_end_change(const ClusterMember& member, const ClusterView& view) {
  if (member.state == MemberState::kStopping) {
    return "try again in a few seconds";
  }
  const bool up = has_node(view.up, member.id);
  return fmt::format("{}, or run `kvorum members {} {}`", up ? "wait for it" : "start it",
                     up && member.state == MemberState::kLeaving ? "cancel" : "remove",
                     member.id.value());
}

Result<void> check_no_other_change(const MemberList& list, NodeId node, const ClusterView& view) {
  for (const auto& member : list.members) {
    if (member.id != node && is_pending(member)) {
      return fail(ErrorCode::kBusy, "one change at a time: node {} at {} is still {}; {}",
                  member.id.value(), member.address.client_text(), to_string(member.state),
                  how_to_end_change(member, view));
    }
  }
  return {};
}

// A pending change may wait for a dead member, whose removal may need a replacement first. So each
// member that is down makes room for one more join.
bool has_room_for_join(const MemberList& list, const ClusterView& view) {
  const auto needs_replacement = [&view](const ClusterMember& member) {
    return member.state != MemberState::kJoining && member.state != MemberState::kStopping &&
           !has_node(view.up, member.id) && !KVORUM_MUTANT(kReplacementWaits);
  };
  return std::ranges::count_if(list.members, is_pending) <=
         std::ranges::count_if(list.members, needs_replacement);
}

// The member that the applicant is, if any.
Result<ClusterMember*> find_applicant(MemberList& list, const Applicant& applicant) {
  const auto& wanted = applicant.address;
  for (auto& member : list.members) {
    const auto& used = member.address;
    if (member.state == MemberState::kLost || used.host != wanted.host ||
        (used.client_port != wanted.client_port && used.peer_port != wanted.peer_port)) {
      continue;
    }
    if (used != wanted || (applicant.id && applicant.id != member.id)) {
      return fail(ErrorCode::kGeneric, "{} is the address of node {}", used.client_text(),
                  member.id.value());
    }
    return &member;
  }
  if (list.is_removed(applicant.id)) {
    return fail(ErrorCode::kGeneric, "node {} was removed, and ids are never reused; {} is free",
                applicant.id.value(), list.next_id().value());
  }
  if (const auto* member = list.find(applicant.id)) {
    return fail(ErrorCode::kGeneric, "id {} belongs to the node at {}; {} is free",
                applicant.id.value(), member->address.client_text(), list.next_id().value());
  }
  return nullptr;
}

// A loopback address is of use only if all nodes have one.
Result<void> check_network(MemberList& list, const Applicant& applicant, NodeId self) {
  const bool local = applicant.address.is_loopback();
  for (auto& member : list.members) {
    if (member.state == MemberState::kLost || member.address.is_loopback() == local) {
      continue;
    }
    if (local) {
      return fail(ErrorCode::kGeneric, "node {} at {} cannot reach the loopback address {}",
                  member.id.value(), member.address.host, applicant.address.host);
    }
    if (member.id != self || applicant.via.empty() || NodeAddress{applicant.via}.is_loopback()) {
      return fail(ErrorCode::kGeneric,
                  "node {} has the loopback address {}, which {} cannot reach: change its `host` "
                  "and restart it",
                  member.id.value(), member.address.host, applicant.address.host);
    }
    member.address.host = applicant.via;
    member.moved = true;
  }
  return {};
}

Result<void> check_quorum_without(const MemberList& after, NodeId node, const ClusterView& view) {
  const auto counts = [&](NodeId voter) { return voter != node && can_vote(voter, view); };
  auto sets = has_node(view.up, node) ? std::vector<std::vector<NodeId>>() : view.configurations;
  sets.push_back(after.voters());
  for (auto voters : sets) {
    if (!status::QuorumRule::majority_of(voters).is_met(counts)) {
      std::erase_if(voters, counts);
      return fail(ErrorCode::kNoQuorum,
                  "removing node {} needs a majority, and {} cannot vote now. If a majority "
                  "is lost for good, run `kvorum recover`",
                  node.value(), name_nodes(voters));
    }
  }
  return {};
}

// The leaving node may be the only one that links the other voters, of the cluster or of a placed
// partition. FORCE overrides kRefused.
Result<void> check_links_without(const KeyspaceTable& after, NodeId node, const ClusterView& view) {
  const auto counts = [&view](NodeId voter) { return can_vote(voter, view); };
  const auto are_linked = [&view](NodeId a, NodeId b) {
    return !view.health.broken_links.contains(std::minmax(a, b));
  };
  const auto refusal = [node](const std::string& whom) {
    return fail(ErrorCode::kRefused,
                "without node {}, broken links would leave {} with no majority. Repair the links "
                "that `kvorum status` reports, or use --force",
                node.value(), whom);
  };
  if (const auto voters = after.members.voters();
      !status::QuorumRule::majority_of(voters).is_met(counts, are_linked)) {
    return refusal(name_nodes(voters));
  }
  if (view.health.broken_links.empty()) {
    return {};
  }
  for (const auto& [id, planned] : plan_replicas(after, view).replicas) {
    const auto& keyspace = *after.find(id);
    for (const auto partition : partitions_of(keyspace)) {
      const auto i = keyspace.ordinal(partition);
      const auto majority = status::QuorumRule::majority_of(planned[i]);
      if (has_node(keyspace.placement.holders(i), node) && majority.is_met(counts) &&
          !majority.is_met(counts, are_linked)) {
        return refusal(
            fmt::format("partition {} on {}", partition.value(), name_nodes(planned[i])));
      }
    }
  }
  return {};
}

// A partition can only move off a node while it has a majority.
Result<void> check_placed_majorities(const KeyspaceTable& table, NodeId node,
                                     const ClusterView& view) {
  for (const auto* keyspace : placed_in(table)) {
    for (const auto id : partitions_of(*keyspace)) {
      const auto group = view.groups.find(id);
      const auto voters = group != view.groups.end()
                              ? group->second.config.voters
                              : keyspace->placement.holders(keyspace->ordinal(id));
      if (has_node(voters, node) && !status::QuorumRule::majority_of(voters).is_met(
                                        [&](NodeId voter) { return can_vote(voter, view); })) {
        return fail(ErrorCode::kNoQuorum,
                    "removing node {} needs a majority of partition {}, which is on {}. Start "
                    "those that are down; if they are lost for good, run `kvorum recover`",
                    node.value(), id.value(), name_nodes(voters));
      }
    }
  }
  return {};
}

// A node that is down can always be removed, since its whole zone may be lost.
Result<void> check_zones_remain(const KeyspaceTable& table, const MemberList& before) {
  for (const auto& keyspace : table.keyspaces) {
    const auto replicas =
        keyspace.is_placed() ? std::size_t{keyspace.placement.wanted_n} : kMinPlacedReplicas;
    if (const auto left = check_zones(table.members, replicas);
        !left && check_zones(before, replicas) &&
        table.members.in_state(MemberState::kActive).size() >= replicas) {
      return fail(ErrorCode::kRefused,
                  "the removal would leave {}; add a node in its zone first, or use --ignore-zones "
                  "(IGNOREZONES)",
                  left.error().detail);
    }
  }
  return {};
}

// A leader that has not heard of the placement would make a new node a voter.
Result<void> check_no_first_placement(const KeyspaceTable& table, const ClusterView& view) {
  const auto has_heard = [&view](PartitionId id) {
    return view.groups.contains(id) && view.groups.at(id).config.placement != 0;
  };
  for (const auto& keyspace : table.keyspaces) {
    const auto ids = partitions_of(keyspace);
    if (keyspace.is_placed() && keyspace.placement.complete == 0 &&
        !std::all_of(ids.begin(), ids.end(), has_heard)) {
      return fail(ErrorCode::kBusy,
                  "one change at a time: keyspace '{}' is still being placed; that needs a leader "
                  "in each of its partitions",
                  keyspace.name);
    }
  }
  return {};
}

// How to have one more active member when `node` is gone.
std::string how_to_gain_node(const MemberList& list, NodeId node) {
  for (const auto& member : list.members) {
    if (member.state == MemberState::kJoining) {
      return fmt::format("wait until node {} has joined", member.id.value());
    }
  }
  const auto leaving = nodes_except(list.in_state(MemberState::kLeaving), {node});
  return leaving.empty() ? "add a node first"
                         : fmt::format("add a node first, or run `kvorum members cancel {}`",
                                       leaving.front().value());
}

Result<void> check_levels(const KeyspaceTable& table, NodeId node) {
  const auto nodes = table.members.in_state(MemberState::kActive).size();
  const auto advice = how_to_gain_node(table.members, node);
  for (const auto& keyspace : table.keyspaces) {
    if (keyspace.leaderless() && std::max(keyspace.w, keyspace.r) > nodes) {
      return fail(ErrorCode::kLevel, "keyspace '{}' has w={} r={}, and only {} would be left: {}",
                  keyspace.name, keyspace.w, keyspace.r, nodes, advice);
    }
    if (keyspace.is_placed() && keyspace.placement.wanted_n > nodes) {
      return fail(ErrorCode::kRefused,
                  "keyspace '{}' has replicas={}, and only {} would be left: {}", keyspace.name,
                  keyspace.placement.wanted_n, nodes, advice);
    }
    const auto usable =
        keyspace.leaderless() || keyspace.is_placed() ? nodes : table.members.voters().size();
    if (const auto level = level_beyond(keyspace, usable)) {
      return fail(ErrorCode::kLevel,
                  "keyspace '{}' has a policy with the level {}, and only {} would be left: {}, or "
                  "change the policy",
                  keyspace.name, to_string(*level), usable, advice);
    }
  }
  return {};
}

// It has caught up, and a majority of the voters, itself included, has links with it both ways.
bool may_activate(const MemberList& list, NodeId node, const ClusterView& view) {
  const auto reaches = [&view](NodeId from, NodeId to) {
    const auto report = view.reports.find(from);
    return from == to || (report != view.reports.end() && has_node(report->second.links, to));
  };
  auto voters = list.voters();
  voters.push_back(node);
  const auto report = view.reports.find(node);
  return report != view.reports.end() && report->second.caught_up &&
         has_node(view.replicas, node) &&
         status::QuorumRule::majority_of(voters).is_met(
             [&](NodeId voter) { return reaches(voter, node) && reaches(node, voter); });
}

bool has_data_or_vote(const KeyspaceTable& table, NodeId node, const ClusterView& view) {
  return std::ranges::any_of(table.keyspaces,
                             [node](const Keyspace& one) { return one.placement.names(node); }) ||
         std::ranges::any_of(view.configurations,
                             [node](const auto& voters) { return has_node(voters, node); });
}

bool is_released(const KeyspaceTable& table, NodeId node, const ClusterView& view) {
  return view.groups_settled && !has_data_or_vote(table, node, view);
}

// Reverses the moves off `node` that have changed no voter yet. If the report is out of date, the
// new number makes this an ordinary move back.
void keep_replicas_on(NodeId node, Keyspace& keyspace, const MemberList& list,
                      const ClusterView& view) {
  const auto stays = [&list](NodeId holder) {
    const auto* member = list.find(holder);
    return member != nullptr && member->state == MemberState::kActive && !member->away;
  };
  auto& placement = keyspace.placement;
  const auto number = placement.number + 1;
  for (const auto id : partitions_of(keyspace)) {
    const auto i = keyspace.ordinal(id);
    if (placement.residence(i, node) != Residence::kLeaving || !view.groups.contains(id)) {
      continue;
    }
    if (const auto& voters = view.groups.at(id).config.voters;
        voters == placement.others[i] && voters.size() == placement.wanted_n &&
        std::ranges::all_of(voters, stays)) {
      placement.others[i] = placement.holders(i);
      placement.replicas[i] = voters;
      placement.number = number;
      placement.nodes.clear();  // it is planned again
    }
  }
}

}  // namespace

void store_founders(KeyspaceTable& table, const Membership& membership) {
  auto& list = table.members;
  if (list.version != 0) {
    return;
  }
  list.founders = membership.founders();
  for (const auto node : list.founders) {
    const auto peer = membership.peers().find(node);
    const bool told = peer != membership.peers().end() && !peer->second.hello.address.host.empty();
    list.members.push_back({node, told ? peer->second.hello.address : membership.address(node),
                            MemberState::kActive, list.members.size() < kMaxVoters});
  }
  for (auto& keyspace : table.keyspaces) {
    if (!keyspace.leaderless() || !keyspace.placement.replicas.empty()) {
      continue;
    }
    // One that is on every node of a small cluster gets the default number of replicas as it grows.
    if (keyspace.n == list.founders.size() && keyspace.w == 1 && keyspace.r == 1) {
      keyspace.placement.wanted_n = Keyspace().n;
    }
    keyspace.place_on(list.founders);
  }
}

Result<NodeId> add_member(KeyspaceTable& table, const Applicant& applicant,
                          const ClusterView& view) {
  auto& list = table.members;
  const auto known = find_applicant(list, applicant);
  if (!known) {
    return std::unexpected(known.error());
  }
  if (const auto* member = *known) {
    if (has_node(view.up, member->id) || member->state > MemberState::kActive) {
      return fail(ErrorCode::kBusy, "{} is the address of node {}, which is {}",
                  member->address.client_text(), member->id.value(),
                  member->state > MemberState::kActive ? "being removed" : "running");
    }
    return member->id;
  }
  const auto id = applicant.id ? applicant.id : list.next_id();
  if (id.value() > kMaxNodeId || list.members.size() >= kMaxMembers) {
    return fail(ErrorCode::kGeneric, "a cluster has at most {} nodes, with ids up to {}",
                kMaxMembers, kMaxNodeId);
  }
  const auto working = with_silent_as_down(view);
  return check_network(list, applicant, view.self)
      .and_then([&] {
        return has_room_for_join(list, working) ? Result<void>()
                                                : check_no_other_change(list, id, working);
      })
      .and_then([&] { return check_no_first_placement(table, view); })
      .transform([&] {
        list.members.insert(std::ranges::lower_bound(list.members, id, {}, &ClusterMember::id),
                            {id, applicant.address, MemberState::kJoining});
        return id;
      });
}

Result<void> remove_member(KeyspaceTable& table, const Removal& removal, const ClusterView& view) {
  const auto working = with_silent_as_down(view);
  const auto node = removal.node;
  auto& list = table.members;
  auto* member = list.find(node);
  if (member == nullptr && !list.is_removed(node)) {
    return fail(ErrorCode::kGeneric, "there is no node {}", node.value());
  }
  const bool up = has_node(working.up, node);
  if (member == nullptr || member->state >= MemberState::kStopping) {
    return {};
  }
  member->forced = member->forced || removal.force;
  if (member->state == MemberState::kLeaving && up) {
    return {};
  }
  const auto before = list;
  const bool was_active = member->state == MemberState::kActive;
  member->state = up ? MemberState::kLeaving : MemberState::kLost;
  member->voter = false;
  if (list.in_state(MemberState::kActive).empty()) {
    return fail(ErrorCode::kGeneric, "node {} is the last voter: {}", node.value(),
                how_to_gain_node(list, node));
  }
  fill_voters(list, working, {}, node);
  return check_quorum_without(list, node, working)
      .and_then([&] { return check_placed_majorities(table, node, working); })
      .and_then([&] { return up ? check_no_other_change(list, node, working) : Result<void>(); })
      .and_then([&] { return was_active ? check_levels(table, node) : Result<void>(); })
      .and_then([&] {
        return up && !removal.ignores_zones ? check_zones_remain(table, before) : Result<void>();
      })
      .and_then([&] {
        return up && !removal.force ? check_links_without(table, node, working) : Result<void>();
      })
      .and_then([&]() -> Result<void> {
        if (!up && !removal.force && holds_leaderless_data(table, node) &&
            has_node(working.replicas, node) && !has_node(working.fenced, node)) {
          return fail(ErrorCode::kRefused, "node {} is down. {}. Start it first, or use FORCE",
                      node.value(), kNeedsForceMarker);
        }
        return {};
      });
}

Result<void> cancel_removal(KeyspaceTable& table, NodeId node, const ClusterView& view) {
  auto& list = table.members;
  std::vector<NodeId> pending;
  for (const auto& member : list.members) {
    if (member.state >= MemberState::kLeaving) {
      pending.push_back(member.id);
    }
  }
  if (!node && pending.empty()) {
    return fail(ErrorCode::kGeneric, "no node is leaving");
  }
  if (!node && pending.size() > 1) {
    return fail(ErrorCode::kGeneric, "{} are being removed: name one", name_nodes(pending));
  }
  node = node ? node : pending.front();
  auto* member = list.find(node);
  if (member == nullptr && !list.is_removed(node)) {
    return fail(ErrorCode::kGeneric, "there is no node {}", node.value());
  }
  const auto state = member != nullptr ? member->state : MemberState::kLost;
  if (state == MemberState::kJoining) {
    return fail(ErrorCode::kGeneric,
                "node {0} is joining; to cancel that, run `kvorum members remove {0}`",
                node.value());
  }
  if (state == MemberState::kActive ||
      (state != MemberState::kLeaving && KVORUM_MUTANT(kLateCancel))) {
    return {};
  }
  // One that has nothing may have been removed while it was joining, and never have caught up.
  if (state != MemberState::kLeaving ||
      (!has_data_or_vote(table, node, view) && !may_activate(list, node, view))) {
    return fail(ErrorCode::kRefused,
                "it is too late to cancel the removal of node {}. To add its machine again, start "
                "it with --join and an empty data directory",
                node.value());
  }
  member->state = MemberState::kActive;
  member->forced = false;
  if (!KVORUM_MUTANT(kCancelWithoutVote)) {
    fill_voters(list, view, table.keyspaces);
  }
  if (can_vote(node, with_silent_as_down(view))) {
    for (auto* const keyspace : placed_in(table)) {
      keep_replicas_on(node, *keyspace, list, view);
    }
  }
  return {};
}

void set_zone(KeyspaceTable& table, NodeId node, const std::string& zone, const ClusterView& view) {
  table.members.find(node)->zone = zone;
  fill_voters(table.members, view, table.keyspaces);
  for (auto& keyspace : table.keyspaces) {
    keyspace.placement.nodes.clear();  // it is planned again
  }
}

void adopt_newer_list(MemberList& list, const MemberList& newer) {
  if (newer.version <= list.version) {
    return;
  }
  const auto older = std::exchange(list, newer);
  for (const auto& member : older.members) {
    if (std::erase(list.removed, member.id) > 0) {
      list.members.insert(std::ranges::lower_bound(list.members, member.id, {}, &ClusterMember::id),
                          {member.id, member.address, MemberState::kLost});
    }
  }
}

void keep_survivors(MemberList& list, const std::vector<NodeId>& survivors,
                    const ClusterView& view) {
  for (auto& member : list.members) {
    member.away = false;
    if (!has_node(survivors, member.id)) {
      member.state = MemberState::kLost;
      member.voter = false;
    } else if (member.state >= MemberState::kLeaving) {
      member.state = MemberState::kActive;  // its removal was checked against a larger cluster
      member.forced = false;
    }
  }
  const bool none_left = list.in_state(MemberState::kActive).empty();
  for (auto& member : list.members) {
    if (none_left && member.state != MemberState::kLost) {
      member.state = MemberState::kActive;
    }
  }
  fill_voters(list, view);
  for (const auto voter : list.voters()) {
    CHECK(has_node(survivors, voter), "lost node {} keeps its vote", voter.value());
  }
}

void advance_members(KeyspaceTable& table, const ClusterView& view, bool overdue) {
  auto& list = table.members;
  for (const auto node : list.in_state(MemberState::kLeaving)) {
    if (auto next = table; list.find(node)->forced && remove_member(next, {node, true}, view)) {
      list = next.members;
    }
  }
  std::vector<NodeId> gone;
  for (auto& member : list.members) {
    const auto id = member.id;
    if (member.state == MemberState::kJoining && may_activate(list, id, view)) {
      member.state = MemberState::kActive;
      fill_voters(list, view, table.keyspaces);
    } else if (member.state == MemberState::kLeaving && is_released(table, id, view)) {
      member.state = MemberState::kStopping;
    } else if (member.state == MemberState::kStopping
                   ? overdue || !has_node(view.up, id)
                   : member.state == MemberState::kLost && is_released(table, id, view)) {
      gone.push_back(id);
    }
  }
  std::erase_if(list.members, [&](const ClusterMember& one) { return has_node(gone, one.id); });
  list.removed.insert(list.removed.end(), gone.begin(), gone.end());
}

void check_member_transitions(const MemberList& before, const MemberList& after) {
  if (before.version == 0) {
    return;
  }
  for (const auto& was : before.members) {
    const auto* member = after.find(was.id);
    if (member == nullptr) {
      CHECK(was.state >= MemberState::kLeaving, "node {} vanishes without a removal",
            was.id.value());
      CHECK(after.is_removed(was.id), "id {} could be reused", was.id.value());
      continue;
    }
    const bool is_cancelled =
        was.state == MemberState::kLeaving && member->state == MemberState::kActive;
    CHECK(member->state >= was.state || is_cancelled, "node {} goes back from {} to {}",
          was.id.value(), to_string(was.state), to_string(member->state));
    CHECK(was.voter || !member->voter || member->state == MemberState::kActive,
          "node {} gets a vote while it is {}", was.id.value(), to_string(member->state));
  }
  for (const auto& member : after.members) {
    if (before.find(member.id) == nullptr) {
      CHECK(member.state == MemberState::kJoining && !member.voter,
            "node {} does not join as a learner", member.id.value());
    }
  }
  CHECK_LE(after.voters().size(), std::max(kMaxVoters, before.voters().size()));
  CHECK(before.in_state(MemberState::kActive).empty() ||
            !after.in_state(MemberState::kActive).empty(),
        "no active member is left");
}

}  // namespace kvorum::node
