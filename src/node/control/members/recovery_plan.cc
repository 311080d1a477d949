#include "node/control/members/recovery_plan.h"

#include <algorithm>
#include <functional>
#include <set>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "base/codec.h"
#include "base/mutant.h"
#include "model/keyspaces/partitions.h"

namespace kvorum::node {
namespace {

// Leaves room for later elections.
constexpr Term kMaxRecoveryTerm{std::uint64_t{1} << 62};

constexpr std::uint64_t kPlacementGap = std::uint64_t{1} << 32;
// In place of a partition: the fields for a placed keyspace follow.
constexpr PartitionId kPlacedFields{UINT32_MAX};
// The same for the health of replicas, if one is not sound or complete.
constexpr PartitionId kHealthFields{UINT32_MAX - 1};

bool take_nodes(Reader& reader, std::vector<NodeId>& nodes) {
  auto read = split_nodes(reader.bytes());
  nodes = read.value_or(nodes);
  return read.has_value();
}

template <class Id>
Id take_id(Reader& reader) {
  return Id(static_cast<typename Id::rep>(reader.varint()));
}

// Whether the survivors are a majority in the configuration that `holder` has of the group.
bool keeps_majority(const std::vector<Survey>& surveys, const Survey& holder, PartitionId id) {
  const auto& voters = holder.groups.at(id).voters;
  const auto able = std::ranges::count_if(surveys, [&](const Survey& one) {
    return has_node(voters, one.node) && one.groups.contains(id) && one.groups.at(id).votes;
  });
  return 2 * able > std::ssize(voters);
}

void plan_placed_partition(const std::vector<Survey>& surveys, PartitionId id, RecoveryPlan& plan) {
  auto& holders = plan.holders[id];
  // A group without an heir keeps its configuration, whose majority may need an empty voter.
  const auto* const best = best_log(surveys, id);
  const bool keeps_voters =
      best != nullptr && best->groups.at(id).last_index && !plan.heirs.contains(id);
  for (const auto& survey : surveys) {
    const auto group = survey.groups.find(id);
    if (group != survey.groups.end() &&
        (group->second.last_index || (keeps_voters && group->second.votes &&
                                      has_node(best->groups.at(id).voters, survey.node)))) {
      holders.push_back(survey.node);
    }
  }
  std::ranges::sort(holders);
  if (holders.empty()) {
    holders = {plan.heirs[id] = plan.survivors[id.value() % plan.survivors.size()]};
    if (!KVORUM_MUTANT(kSilentlyEmptied)) {
      plan.emptied.push_back(id);
    }
  }
}

void put_health(Bytes& out, const Survey& survey) {
  const bool is_placed = survey.knows_placement();
  if (std::ranges::any_of(survey.groups, [is_placed](const auto& one) {
        return one.second.health != ReplicaHealth::kSound || (one.second.is_partial && !is_placed);
      })) {
    put_varint(out, kHealthFields.value());
    for (const auto& [id, group] : survey.groups) {
      put_varint(out, group.is_partial ? 1 : 0);
      put_varint(out, static_cast<std::uint64_t>(group.health));
      put_varint(out, group.first_index.value());
    }
  }
}

bool take_health(Reader& reader, Survey& survey) {
  for (auto& [id, group] : survey.groups) {
    group.is_partial = reader.varint() != 0;
    const auto health = reader.varint();
    if (health > static_cast<std::uint64_t>(ReplicaHealth::kAbandoned)) {
      return false;
    }
    group.health = static_cast<ReplicaHealth>(health);
    group.first_index = take_id<Index>(reader);
  }
  return true;
}

// The logs of a keyspace may have a newer placement than any surviving table.
std::uint64_t logged_placement(const std::vector<Survey>& surveys, const Keyspace& keyspace) {
  std::uint64_t highest = 0;
  for (const auto& survey : surveys) {
    for (const auto& [id, group] : survey.groups) {
      highest = keyspace.has(id) ? std::max(highest, group.placement) : highest;
    }
  }
  return highest;
}

const Survey& newest_list_holder(const std::vector<Survey>& surveys) {
  return *std::ranges::max_element(surveys, {},
                                   [](const Survey& one) { return one.table.members.version; });
}

// A child that the plan does not know stands for its parent, on whose nodes it is stored.
PartitionId planned_as(const Keyspace& keyspace, PartitionId id, const RecoveryPlan& plan) {
  return plan.holders.contains(id) || keyspace.former_layouts.empty()
             ? id
             : ancestor_of(keyspace, id, keyspace.former_layouts.back());
}

}  // namespace

bool Survey::knows_placement() const {
  return std::ranges::any_of(table.keyspaces, &Keyspace::is_placed) ||
         std::ranges::any_of(groups, [](const auto& one) { return one.second.placement != 0; });
}

Bytes Survey::encode() const {
  Bytes out;
  put_varint(out, node.value());
  put_bytes(out, join_nodes(links));
  put_bytes(out, kvorum::encode(table));
  for (const auto& [id, group] : groups) {
    put_varint(out, id.value());
    put_varint(out, group.term.value());
    put_varint(out, group.last_term.value());
    put_varint(out, group.last_index.value());
    put_varint(out, group.commit.value());
    put_varint(out, group.votes ? 1 : 0);
    put_varint(out, group.has_leader ? 1 : 0);
    put_bytes(out, join_nodes(group.voters));
  }
  if (knows_placement()) {
    put_varint(out, kPlacedFields.value());
    put_varint(out, absent_term.value());
    for (const auto& [id, group] : groups) {
      put_varint(out, group.placement);
      put_varint(out, group.is_partial || group.health >= ReplicaHealth::kQuarantined ? 1 : 0);
    }
  }
  put_health(out, *this);
  return out;
}

std::optional<Survey> Survey::decode(ByteView bytes) {
  Reader reader(bytes);
  Survey survey;
  survey.node = take_id<NodeId>(reader);
  bool whole = take_nodes(reader, survey.links);
  auto table = decode_keyspaces(reader.bytes());
  while (!reader.rest().empty()) {
    const auto id = take_id<PartitionId>(reader);
    if (id == kPlacedFields) {
      survey.absent_term = take_id<Term>(reader);
      for (auto& one : survey.groups) {
        one.second.placement = reader.varint();
        one.second.is_partial = reader.varint() != 0;
      }
      continue;
    }
    if (id == kHealthFields) {
      whole = take_health(reader, survey) && whole;
      break;
    }
    auto& group = survey.groups[id];
    group = {take_id<Term>(reader),
             take_id<Term>(reader),
             take_id<Index>(reader),
             take_id<Index>(reader),
             reader.varint() != 0,
             reader.varint() != 0,
             {}};
    whole = take_nodes(reader, group.voters) && whole;
  }
  if (!whole || !table || !reader.done()) {
    return std::nullopt;
  }
  survey.table = std::move(*table);
  return survey;
}

const Survey* best_log(const std::vector<Survey>& surveys, PartitionId id, bool must_vote) {
  const auto rank = [id](const Survey& one) {
    const auto& group = one.groups.at(id);
    return std::tuple(group.last_term, group.last_index, -static_cast<int>(group.health),
                      group.votes, !group.is_partial);
  };
  const Survey* best = nullptr;
  for (const auto& survey : surveys) {
    if (survey.groups.contains(id) && (!must_vote || survey.groups.at(id).votes) &&
        (best == nullptr || (rank(survey) > rank(*best)) != KVORUM_MUTANT(kRecoverShortLog))) {
      best = &survey;
    }
  }
  return best;
}

KeyspaceTable newest_table(const std::vector<Survey>& surveys) {
  auto table = std::ranges::max_element(surveys, {}, [](const Survey& one) {
                 return one.table.version;
               })->table;
  table.members = newest_list_holder(surveys).table.members;
  return table;
}

bool has_interrupted_recovery(const std::vector<Survey>& surveys) {
  const auto table = newest_table(surveys);
  return std::ranges::any_of(table.keyspaces, [&surveys](const Keyspace& keyspace) {
    return logged_placement(surveys, keyspace) > keyspace.placement.number + kPlacementGap / 2;
  });
}

bool needs_another_run(const std::vector<Survey>& planned, const std::vector<Survey>& now) {
  const auto before = newest_table(planned);
  const auto table = newest_table(now);
  const auto heirs = RecoveryPlan::of(now).heirs;
  return std::ranges::any_of(table.keyspaces, [&](const Keyspace& keyspace) {
    const auto* const old = before.find(keyspace.id);
    const auto heir = heirs.lower_bound(keyspace.first_partition);
    return old != nullptr && keyspace.had(old->first_partition) && heir != heirs.end() &&
           keyspace.has(heir->first);
  });
}

RecoveryPlan RecoveryPlan::of(const std::vector<Survey>& surveys) {
  CHECK(!surveys.empty(), "a recovery needs a survivor");
  RecoveryPlan plan;
  std::set<PartitionId> groups;
  for (const auto& survey : surveys) {
    plan.survivors.push_back(survey.node);
    plan.term = std::max(plan.term, survey.absent_term.next());
    for (const auto& [id, group] : survey.groups) {
      groups.insert(id);
      plan.term = std::max(plan.term, group.term.next());
    }
  }
  std::ranges::sort(plan.survivors);
  const auto table = newest_table(surveys);
  for (const auto& member : table.members.members) {
    if (!has_node(plan.survivors, member.id)) {
      plan.lost.push_back(member.id);
    }
  }
  plan.coordinator = newest_list_holder(surveys).node;
  plan.first_unopened = table.next_partition;
  for (const auto id : groups) {
    // A configuration that only a learner has received elects nobody.
    const auto& holder = *best_log(surveys, id);
    const auto* voter = best_log(surveys, id, true);
    if (voter == nullptr || !keeps_majority(surveys, *voter, id) ||
        !keeps_majority(surveys, holder, id)) {
      plan.heirs[id] = holder.node;
    }
    plan.first_unopened = std::max(plan.first_unopened, PartitionId(id.value() + 1));
  }
  for (const auto& keyspace : table.keyspaces) {
    const auto number = std::max(keyspace.placement.number, logged_placement(surveys, keyspace));
    if (!keyspace.leaderless() && number != 0) {
      plan.placement = std::max(plan.placement, number + kPlacementGap);
      for (const auto id : partitions_of(keyspace)) {
        plan_placed_partition(surveys, id, plan);
      }
    }
  }
  std::ranges::sort(plan.emptied);
  return plan;
}

// A pair without a node ends the heirs. Release 0.3.0 reads it and the last pair as the heir of a
// partition that it does not have.
Bytes RecoveryPlan::encode() const {
  Bytes out;
  put_varint(out, term.value());
  put_bytes(out, join_nodes(survivors));
  put_bytes(out, join_nodes(lost));
  for (const auto& [partition, node] : heirs) {
    put_varint(out, partition.value());
    put_varint(out, node.value());
  }
  for (const auto node : {NodeId(), coordinator}) {
    put_varint(out, first_unopened.value());
    put_varint(out, node.value());
  }
  if (placement != 0) {
    put_varint(out, kPlacedFields.value());
    put_varint(out, placement);
    for (const auto& [id, nodes] : holders) {
      put_varint(out, id.value());
      put_bytes(out, join_nodes(nodes));
      put_varint(out, std::ranges::binary_search(emptied, id) ? 1 : 0);
    }
  }
  return out;
}

std::optional<RecoveryPlan> RecoveryPlan::decode(ByteView bytes) {
  Reader reader(bytes);
  RecoveryPlan plan;
  plan.term = take_id<Term>(reader);
  bool whole =
      take_nodes(reader, plan.survivors) && take_nodes(reader, plan.lost) &&
      std::ranges::adjacent_find(plan.survivors, std::greater_equal()) == plan.survivors.end() &&
      plan.survivors.size() <= kMaxMembers && plan.term != Term() && plan.term <= kMaxRecoveryTerm;
  while (!reader.rest().empty()) {
    const auto partition = take_id<PartitionId>(reader);
    if (partition == kPlacedFields) {
      plan.placement = reader.varint();
    } else if (plan.placement != 0) {
      auto& nodes = plan.holders[partition];
      whole = take_nodes(reader, nodes) && whole && !nodes.empty() &&
              std::ranges::is_sorted(nodes) && std::ranges::includes(plan.survivors, nodes);
      if (reader.varint() != 0) {
        plan.emptied.push_back(partition);
      }
    } else if (const auto heir = take_id<NodeId>(reader)) {
      plan.heirs[partition] = heir;
    } else {
      plan.first_unopened = take_id<PartitionId>(reader);
      plan.coordinator = take_id<NodeId>(reader);
    }
  }
  return whole && reader.done() ? std::optional(std::move(plan)) : std::nullopt;
}

// The surviving log of group 0 may lack the placement, or have one that no survivor had applied.
void recover_placement(Keyspace& keyspace, const RecoveryPlan& plan) {
  if (!keyspace.is_placed() && !plan.holders.contains(keyspace.first_partition)) {
    return;
  }
  auto& placement = keyspace.placement;
  placement.wanted_n = std::max(placement.wanted_n, std::uint8_t{kMinPlacedReplicas});
  placement.replicas.resize(keyspace.partitions);
  placement.others.resize(keyspace.partitions);
  for (const auto id : partitions_of(keyspace)) {
    auto& wanted = placement.replicas[keyspace.ordinal(id)];
    const auto planned = placement.holders(keyspace.ordinal(id));
    auto& earlier = placement.others[keyspace.ordinal(id)];
    const auto group = planned_as(keyspace, id, plan);
    auto holders = earlier = plan.holders.contains(group) ? plan.holders.at(group) : plan.survivors;
    // A group that keeps its majority continues its move, so a receiver that was empty in the
    // survey may be a voter by now. It has to leave like any other.
    for (const auto node : planned) {
      if (!plan.heirs.contains(group) && has_node(plan.survivors, node) &&
          !has_node(earlier, node)) {
        earlier.insert(std::ranges::upper_bound(earlier, node), node);
      }
    }
    std::stable_partition(holders.begin(), holders.end(),
                          [&wanted](NodeId node) { return has_node(wanted, node); });
    holders.resize(std::min<std::size_t>(holders.size(), placement.wanted_n));
    std::ranges::sort(holders);
    wanted = std::move(holders);
  }
  placement.number = std::max(placement.number + 1, plan.placement);
  placement.phase = MovePhase::kCopy;
  placement.nodes.clear();
}

}  // namespace kvorum::node
