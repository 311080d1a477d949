#include "node/control/split/reports.h"

#include <algorithm>
#include <utility>

#include "model/keyspaces/partitions.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr Duration kSplitReportInterval = 1s;
constexpr Duration kSplitReportLifetime = 3 * kSplitReportInterval;

}  // namespace

SplitReports::SplitReports(ClusterModule& cluster, const Partitions& partitions,
                           SplitCounts& counts)
    : cluster_(cluster),
      partitions_(partitions),
      counts_(counts),
      sender_(cluster, kSplitReportInterval),
      received_(cluster.changes.runtime, cluster.membership, kSplitReportLifetime) {}

PlanReport SplitReports::observe(const Keyspace& keyspace,
                                 std::span<const CopyReport> copies) const {
  PlanReport report;
  report.counts = counts_.of(*keyspace.split);
  for (const auto id : partitions_of(keyspace)) {
    if (const auto* const partition = partitions_.find(id)) {
      report.keys += partition->machine().size();
      report.has_feed = report.has_feed || partition->machine().feed() != nullptr;
    }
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
    if (report != nullptr && report->plans.contains(split.plan)) {
      auto& own = reports[node] = report->plans.at(split.plan);
      std::erase_if(own.copies,
                    [&](const CopyReport& copy) { return copy.first_child != split.first_child; });
    }
  }
  return reports;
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
    std::uint64_t replicas = 0;
    for (std::size_t i = 0; i < keyspace.partitions; ++i) {
      replicas += keyspace.is_placed() ? keyspace.placement.holders(i).size()
                                       : cluster_.membership.nodes().size();
    }
    std::uint64_t ready = 0;
    for (const auto& [node, report] : of(keyspace)) {
      ready += static_cast<std::uint64_t>(
          std::ranges::count(report.copies, CopyState::kReady, &CopyReport::state));
    }
    fields.emplace_back("split-replicas", replicas);
    fields.emplace_back("split-replicas-ready", ready);
  }
  return fields;
}

}  // namespace kvorum::node
