#include "node/members/recovery_plan.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/codec.h"

namespace kvorum::node {
namespace {

bool take_nodes(Reader& reader, std::vector<NodeId>& nodes) {
  auto read = split_nodes(reader.bytes());
  nodes = read.value_or(nodes);
  return read.has_value();
}

template <class Id>
Id take_id(Reader& reader) {
  return Id(static_cast<typename Id::rep>(reader.varint()));
}

}  // namespace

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
  return out;
}

std::optional<Survey> Survey::decode(ByteView bytes) {
  Reader reader(bytes);
  Survey survey;
  survey.node = take_id<NodeId>(reader);
  bool whole = take_nodes(reader, survey.links);
  auto table = decode_keyspaces(reader.bytes());
  while (!reader.rest().empty()) {
    auto& group = survey.groups[take_id<PartitionId>(reader)];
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

KeyspaceTable newest_table(const std::vector<Survey>& surveys) {
  auto table = std::ranges::max_element(surveys, {}, [](const Survey& one) {
                 return one.table.version;
               })->table;
  table.members = std::ranges::max_element(surveys, {}, [](const Survey& one) {
                    return one.table.members.version;
                  })->table.members;
  return table;
}

RecoveryPlan RecoveryPlan::of(const std::vector<Survey>& surveys) {
  RecoveryPlan plan;
  std::map<PartitionId, const Survey*> best;
  for (const auto& survey : surveys) {
    plan.survivors.push_back(survey.node);
    for (const auto& entry : survey.groups) {
      const auto rank = [id = entry.first](const Survey* one) {
        const auto& group = one->groups.at(id);
        return std::tuple(group.last_term, group.last_index, group.votes);
      };
      plan.term = std::max(plan.term, entry.second.term.next());
      auto& holder = best[entry.first];
      holder = holder == nullptr || rank(&survey) > rank(holder) ? &survey : holder;
    }
  }
  std::ranges::sort(plan.survivors);
  for (const auto& member : newest_table(surveys).members.members) {
    if (!has_node(plan.survivors, member.id)) {
      plan.lost.push_back(member.id);
    }
  }
  for (const auto& [partition, holder] : best) {
    const auto id = partition;
    const auto& voters = holder->groups.at(id).voters;
    const auto able = std::ranges::count_if(surveys, [&](const Survey& one) {
      return has_node(voters, one.node) && one.groups.contains(id) && one.groups.at(id).votes;
    });
    if (2 * able <= std::ssize(voters)) {
      plan.heirs[id] = holder->node;
    }
  }
  return plan;
}

Bytes RecoveryPlan::encode() const {
  Bytes out;
  put_varint(out, term.value());
  put_bytes(out, join_nodes(survivors));
  put_bytes(out, join_nodes(lost));
  for (const auto& [partition, node] : heirs) {
    put_varint(out, partition.value());
    put_varint(out, node.value());
  }
  return out;
}

std::optional<RecoveryPlan> RecoveryPlan::decode(ByteView bytes) {
  Reader reader(bytes);
  RecoveryPlan plan;
  plan.term = take_id<Term>(reader);
  const bool whole = take_nodes(reader, plan.survivors) && take_nodes(reader, plan.lost) &&
                     std::ranges::is_sorted(plan.survivors);
  while (!reader.rest().empty()) {
    const auto partition = take_id<PartitionId>(reader);
    plan.heirs[partition] = take_id<NodeId>(reader);
  }
  return whole && reader.done() ? std::optional(std::move(plan)) : std::nullopt;
}

}  // namespace kvorum::node
