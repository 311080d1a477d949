#include "node/control/split/reports.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/mutant.h"
#include "model/keyspaces/partitions.h"
#include "node/control/split/hold.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr Duration kSplitReportInterval = 1s;
constexpr Duration kSplitReportLifetime = 3 * kSplitReportInterval;

}  // namespace

SplitReports::SplitReports(ClusterModule& cluster, const Partitions& partitions,
                           SplitCounts& counts, const SplitHold& hold)
    : cluster_(cluster),
      partitions_(partitions),
      counts_(counts),
      hold_(hold),
      sender_(cluster, kSplitReportInterval),
      received_(cluster.changes.runtime, cluster.membership, kSplitReportLifetime) {}

PlanReport SplitReports::observe(const Keyspace& keyspace,
                                 std::span<const CopyReport> copies) const {
  PlanReport report;
  report.counts = counts_.of(*keyspace.split);
  for (const auto id : partitions_of(keyspace)) {
    if (const auto* const partition = partitions_.find(id)) {
      report.keys += keyspace.split->is_running() ? 0 : partition->machine().size();
      // A follower may lag, and a feed that is dropped by now must not cancel the split.
      const bool is_current =
          !keyspace.split->is_running() || partition->raft().role() == raft::Role::kLeader;
      report.has_feed = report.has_feed || (is_current && partition->machine().feed() != nullptr);
    }
  }
  if (keyspace.split->holds_commands() && hold_.has_finished_writes(keyspace)) {
    report.finished_writes = HoldId::of(*keyspace.split);
  }
  for (const auto& copy : copies) {
    if (keyspace.has(copy.parent)) {
      auto& failure = report.copies.emplace_back(copy).failure;
      failure.resize(std::min(failure.size(), CopyReport::kMaxFailureBytes));
    }
  }
  return report;
}

void SplitReports::send(std::span<const CopyReport> copies) {
  SplitReport report;
  for (const auto& keyspace : cluster_.metadata.keyspaces().keyspaces) {
    if (keyspace.split) {
      report.plans[keyspace.split->plan] = observe(keyspace, copies);
    }
  }
  if (sender_.is_due() || report != sender_.last()) {
    sender_.send(std::move(report));
  }
}

void SplitReports::on_message(const Query& query, SplitReport report) {
  for (const auto& [plan, about_plan] : report.plans) {
    counts_.merge(plan, about_plan.counts);
  }
  received_.put(query.from, std::move(report));
}

std::map<NodeId, PlanReport> SplitReports::of(const Keyspace& keyspace) const {
  const auto& split = *keyspace.split;
  const auto self = cluster_.changes.runtime.self();
  std::map<NodeId, PlanReport> reports;
  for (const auto node : cluster_.membership.nodes()) {
    const auto* const report = node == self ? &sender_.last() : received_.find(node);
    if (KVORUM_MUTANT(kSplitAnyReport) && report != nullptr && !report->plans.empty()) {
      auto& any = reports[node] = report->plans.begin()->second;
      any.finished_writes.first_child = split.first_child;
    } else if (report != nullptr && report->plans.contains(split.plan)) {
      auto& own = reports[node] = report->plans.at(split.plan);
      std::erase_if(own.copies,
                    [&](const CopyReport& copy) { return copy.first_child != split.first_child; });
    }
  }
  return reports;
}

SplitReports::Progress SplitReports::progress(const Keyspace& keyspace) const {
  std::set<std::pair<NodeId, PartitionId>> replicas;
  for (const auto id : partitions_of(keyspace)) {
    for (const auto node : keyspace.is_placed() ? keyspace.placement.holders(keyspace.ordinal(id))
                                                : cluster_.membership.nodes()) {
      replicas.emplace(node, id);
    }
  }
  Progress sum{.replicas = replicas.size()};
  for (const auto& [node, report] : of(keyspace)) {
    for (const auto& copy : report.copies) {
      if (replicas.erase({node, copy.parent}) != 0) {
        sum.stored += copy.state == CopyState::kStored ? 1U : 0U;
        sum.ready += copy.state == CopyState::kStored || copy.state == CopyState::kReady ? 1U : 0U;
      }
    }
  }
  return sum;
}

Keyspaces::Fields SplitReports::describe(const Keyspace& keyspace) const {
  const auto& split = *keyspace.split;
  const auto counts = counts_.of(split);
  Keyspaces::Fields fields{{"split", Bytes(to_string(split.phase))},
                           {"split-partitions", std::uint64_t{split.partitions}},
                           {"split-scope", Bytes(scope_name(after_split(keyspace)))},
                           {"split-crossslot", counts.refused.total()},
                           {"split-crossslot-command", counts.refused.last},
                           {"split-non-atomic", counts.divided.total()},
                           {"split-non-atomic-command", counts.divided.last}};
  if (split.phase == SplitPhase::kCancelled) {
    fields.emplace_back("split-reason", split.reason);
  } else if (split.is_running()) {
    const auto copies = progress(keyspace);
    fields.emplace_back("split-replicas", copies.replicas);
    fields.emplace_back("split-replicas-ready", copies.ready);
  }
  return fields;
}

}  // namespace kvorum::node
