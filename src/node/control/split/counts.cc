#include "node/control/split/counts.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <ranges>
#include <utility>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "commands/arguments.h"
#include "model/commands/table.h"

namespace kvorum::node {
namespace {

Bytes counted_name(const Command& command) {
  return is_once(command.op)          ? counted_name(decoded(command.args[0]))
         : is_transaction(command.op) ? Bytes("EXEC")
                                      : upper(cmd::spec_of(command).name);
}

}  // namespace

std::uint64_t CommandTally::total() const {
  return std::ranges::fold_left(std::views::values(by_node), std::uint64_t{0}, std::plus());
}

void CommandTally::merge(const CommandTally& other) {
  for (const auto& [node, count] : other.by_node) {
    if (node.value() <= kMaxNodeId && count > by_node[node]) {
      by_node[node] = count;
      last = printable(other.last).substr(0, kMaxNameBytes);
    }
  }
}

void SplitCounts::on_metadata() {
  auto before = std::exchange(plans_, {});
  for (const auto& keyspace : metadata_.keyspaces().keyspaces) {
    if (keyspace.split) {
      auto [known, is_new] = before.try_emplace(keyspace.split->plan);
      auto& plan = plans_[known->first] = std::move(known->second);
      plan.layout = after_split(keyspace);
      plan.since = is_new ? runtime_.now().mono : plan.since;
    }
  }
}

PlanCounts SplitCounts::of(const Split& split) const {
  const auto found = plans_.find(split.plan);
  if (found == plans_.end()) {
    return {};
  }
  const auto& plan = found->second;
  const auto age = std::chrono::floor<std::chrono::seconds>(runtime_.now().mono - plan.since);
  return {std::min(age, PlanCounts::kMinAge), plan.refused, plan.divided};
}

void SplitCounts::merge(std::uint64_t plan, const PlanCounts& counts) {
  if (const auto found = plans_.find(plan); found != plans_.end()) {
    auto& known = found->second;
    known.since = std::min(known.since, runtime_.now().mono - counts.age);
    known.refused.merge(counts.refused);
    known.divided.merge(counts.divided);
  }
}

std::uint64_t SplitCounts::plan_of(PartitionId parent) const {
  const auto* const keyspace = has_plans() ? metadata_.keyspace_of(parent) : nullptr;
  return keyspace != nullptr && keyspace->split ? keyspace->split->plan : 0;
}

const Keyspace* SplitCounts::planned_layout(PartitionId parent) const {
  const auto found = plans_.find(plan_of(parent));
  return found == plans_.end() ? nullptr : &found->second.layout;
}

void SplitCounts::count(PartitionId parent, Crossing crossing, const Command& command) {
  if (const auto found = plans_.find(plan_of(parent)); found != plans_.end()) {
    auto& tally = crossing == Crossing::kRefused ? found->second.refused : found->second.divided;
    ++tally.by_node[runtime_.self()];
    tally.last = counted_name(command);
  }
}

}  // namespace kvorum::node
