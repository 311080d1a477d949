#include "node/control/members/replica_choice.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "base/codec.h"
#include "model/cluster/meta.h"
#include "node/base/cluster/metadata.h"

namespace kvorum::node {
namespace {

// The surviving replicas of one partition.
class SurvivingReplicas {
 public:
  using Decision = ReplicaChoice::Decision;
  using Defect = ReplicaChoice::Defect;

  SurvivingReplicas(PartitionId id, const std::vector<Survey>& surveys, const KeyspaceTable& table,
                    const RecoveryPlan& plan)
      : id_(id), is_placed_(plan.holders.contains(id)), has_heir_(plan.heirs.contains(id)) {
    const auto placed = placed_in(table);
    const auto found = std::ranges::find_if(placed, [id](const auto* one) { return one->has(id); });
    const auto* keyspace = found == placed.end() ? nullptr : *found;
    const bool has_entries = best_log(surveys, id)->groups.at(id).last_index != Index();
    for (const auto& survey : surveys) {
      const auto group = survey.groups.find(id);
      if (group == survey.groups.end() ||
          (!group->second.last_index && (has_entries || is_placed_))) {
        continue;
      }
      all_.push_back({survey.node, {}, {}, {*group}});
      if (keyspace != nullptr && group->second.placement < keyspace->placement.number &&
          keyspace->placement.residence(keyspace->ordinal(id), survey.node) == Residence::kNone) {
        released_.insert(survey.node);
      }
    }
  }

  // Nothing if the best log can simply continue.
  std::optional<Decision> decide(bool salvage) {
    if (all_.empty() || (is_whole() && count(ReplicaHealth::kSound) == all_.size())) {
      return std::nullopt;
    }
    Decision decision;
    // A replica with an alarm sends no snapshot, so its log is of no use to one that is far behind.
    if (is_placed_ && is_damaged(healthiest()) &&
        std::ranges::any_of(
            all_, [this](const auto& one) { return !is_damaged(one) && is_complete(one); })) {
      discard(decision, [this](const Survey& one) { return is_damaged(one); });
    }
    const auto health = group(healthiest()).health;
    decision.best = healthiest().node;
    decision.defect = defect_of(healthiest());
    if (decision.defect == Defect::kNone || (salvage && health != ReplicaHealth::kAbandoned)) {
      decision.source = decision.best;
    } else if (is_placed_ && (!is_whole() || health >= ReplicaHealth::kQuarantined)) {
      discard(decision, [](const Survey&) { return true; });
    }
    for (const auto& one : all_) {
      decision.replicas.push_back(one.node);
      decision.log_end = std::max(decision.log_end, group(one).last_index);
    }
    return decision;
  }

 private:
  const Survey::Group& group(const Survey& one) const { return one.groups.at(id_); }
  bool is_damaged(const Survey& one) const { return group(one).health >= ReplicaHealth::kDamaged; }
  bool is_complete(const Survey& one) const {
    return !has_heir_ || (!group(one).is_partial && !released_.contains(one.node));
  }
  // The best log has all that any other replica has.
  bool is_whole() const {
    return std::ranges::any_of(all_, [this](const Survey& one) { return is_complete(one); });
  }
  std::size_t count(ReplicaHealth health) const {
    return static_cast<std::size_t>(
        std::ranges::count(all_, health, [this](const Survey& one) { return group(one).health; }));
  }

  // Among those that can apply the best log without a snapshot. A tie goes to the better log.
  const Survey& healthiest() const {
    const auto* best = best_log(all_, id_);
    const auto& log = group(*best);
    for (const auto& one : all_) {
      const auto& own = group(one);
      const auto shared = own.last_term == log.last_term ? own.last_index : own.commit;
      const auto& rival = group(*best);
      if (shared.next() >= log.first_index &&
          std::tuple(own.health, rival.last_term, rival.last_index) <
              std::tuple(rival.health, own.last_term, own.last_index)) {
        best = &one;
      }
    }
    return *best;
  }

  Defect defect_of(const Survey& one) const {
    const auto health = group(one).health;
    if (is_damaged(one)) {
      return health == ReplicaHealth::kDamaged ? Defect::kDamaged : Defect::kQuarantined;
    }
    if (!is_whole()) {
      return released_.contains(one.node) ? Defect::kOutdated : Defect::kIncomplete;
    }
    // A replica without an alarm may just not have noticed the difference yet.
    return health != ReplicaHealth::kChosen && count(ReplicaHealth::kDisputed) > 0
               ? Defect::kDisputed
               : Defect::kNone;
  }

  template <class Test>
  void discard(Decision& decision, const Test& test) {
    for (const auto& one : all_) {
      if (test(one)) {
        decision.discarded.push_back(one.node);
      }
    }
    std::erase_if(all_, test);
  }

  PartitionId id_;
  bool is_placed_;
  bool has_heir_;
  std::vector<Survey> all_;  // each with only this group
  std::set<NodeId> released_;
};

}  // namespace

ReplicaChoice ReplicaChoice::of(const std::vector<Survey>& surveys, bool salvage) {
  const auto plan = RecoveryPlan::of(surveys);
  const auto table = newest_table(surveys);
  std::set<PartitionId> ids;
  for (const auto& survey : surveys) {
    for (const auto& [id, group] : survey.groups) {
      ids.insert(id);
    }
  }
  ReplicaChoice choice{plan.survivors, {}};
  for (const auto id : ids) {
    const auto has_it = [id](const Keyspace& one) { return one.has(id); };
    if (id != kMetaPartition && id < table.next_partition &&
        std::ranges::none_of(table.keyspaces, has_it)) {
      continue;  // dropped
    }
    if (auto decision = SurvivingReplicas(id, surveys, table, plan).decide(salvage)) {
      choice.partitions[id] = std::move(*decision);
    }
  }
  return choice;
}

bool ReplicaChoice::is_blocked() const {
  return std::ranges::any_of(partitions, [](const auto& one) { return one.second.is_blocked(); });
}

std::vector<Survey> ReplicaChoice::without_discarded(std::vector<Survey> surveys) const {
  for (auto& survey : surveys) {
    for (const auto& [id, decision] : partitions) {
      if (has_node(decision.discarded, survey.node) && survey.groups.contains(id)) {
        auto& group = survey.groups.at(id);
        group.last_term = Term();
        group.last_index = group.commit = Index();
        group.votes = false;
      }
    }
  }
  return surveys;
}

bool ReplicaChoice::is_prepared(const std::vector<Survey>& surveys) const {
  return without_discarded(surveys) == surveys;
}

bool ReplicaChoice::is_enforced(const std::vector<Survey>& surveys) const {
  for (const auto& survey : surveys) {
    for (const auto& [id, group] : survey.groups) {
      if (group.health == ReplicaHealth::kDamaged && partitions.contains(id) &&
          partitions.at(id).source && partitions.at(id).defect < Defect::kDamaged) {
        return false;
      }
    }
  }
  return true;
}

bool ReplicaChoice::is_within(const ReplicaChoice& shown) const {
  return std::ranges::all_of(partitions, [&shown](const auto& one) {
    const auto& [id, now] = one;
    const auto before = shown.partitions.contains(id) ? shown.partitions.at(id) : Decision();
    return (now.defect == Defect::kNone || now.defect == before.defect) && !now.is_blocked() &&
           (now.discarded.empty() || now.discarded == before.discarded);
  });
}

Bytes ReplicaChoice::encode() const {
  Bytes out;
  put_bytes(out, join_nodes(survivors));
  for (const auto& [id, decision] : partitions) {
    put_varint(out, id.value());
    put_varint(out, decision.source.value());
    put_bytes(out, join_nodes(decision.replicas));
    put_bytes(out, join_nodes(decision.discarded));
    put_varint(out, decision.log_end.value());
  }
  return out;
}

std::optional<ReplicaChoice> ReplicaChoice::decode(ByteView bytes) {
  Reader reader(bytes);
  auto survivors = split_nodes(reader.bytes());
  if (!survivors) {
    return std::nullopt;
  }
  ReplicaChoice choice{std::move(*survivors), {}};
  while (reader.ok() && !reader.rest().empty()) {
    const PartitionId id(static_cast<PartitionId::rep>(reader.varint()));
    const NodeId source(static_cast<NodeId::rep>(reader.varint()));
    auto replicas = split_nodes(reader.bytes());
    auto discarded = split_nodes(reader.bytes());
    if (!replicas || !discarded || (id == kMetaPartition && !discarded->empty()) ||
        (source && !has_node(choice.survivors, source))) {
      return std::nullopt;
    }
    choice.partitions[id] = {source, std::move(*replicas), std::move(*discarded),
                             Index(reader.varint())};
  }
  return reader.done() ? std::optional(std::move(choice)) : std::nullopt;
}

}  // namespace kvorum::node
