#include "node/control/split/module.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "node/control/split/change.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

bool holds_any_commands(const KeyspaceTable& table) {
  return std::ranges::any_of(table.keyspaces, [](const Keyspace& one) {
    return one.split && one.split->holds_commands();
  });
}

}  // namespace

SplitModule::SplitModule(const Deps& deps)
    : counts(deps.runtime, deps.cluster.metadata),
      copies({deps.runtime, deps.cluster.metadata, deps.partitions, deps.disk}),
      hold(deps.hold),
      reports(deps.cluster, deps.partitions, counts, hold),
      controller(deps.runtime, deps.cluster, deps.partitions, reports),
      sealer(deps.runtime, deps.cluster.metadata, deps.partitions),
      opener({deps.runtime, deps.memory, deps.partitions, deps.ordered.lifecycle}),
      metadata_(deps.cluster.metadata),
      partitions_(deps.partitions) {
  deps.cluster.query_router.add<SplitReport>(reports);
  deps.cluster.keyspaces.on_split(
      std::bind_front(&SplitChange::make, SplitChange::Sources{deps.cluster, counts, reports}),
      std::bind_front(&SplitReports::describe, &reports));
}

Result<void> SplitModule::open(const store::Store& store) {
  counts.on_metadata();
  hold.on_metadata();
  is_holding_ = holds_any_commands(metadata_.keyspaces());
  return copies.open(store);
}

void SplitModule::on_metadata() {
  counts.on_metadata();
  hold.on_metadata();
  copies.on_metadata();
  const bool holds = holds_any_commands(metadata_.keyspaces());
  if (std::exchange(is_holding_, holds) || holds) {
    announce_commit(partitions_.group0());
  }
  if (!holds) {
    sealer.clear();
  }
  if (counts.has_plans()) {  // START may follow PLAN at once, and needs the reports
    reports.send(copies.reports());
  }
}

void SplitModule::open_children(Output& out) {
  for (auto& replica : copies.take_switched()) {
    opener.open(std::move(replica), out);
  }
}

void SplitModule::tick() {
  copies.tick();
  if (is_holding_) {
    reports.expedite();  // the last one may be lost
  }
  if (counts.has_plans()) {
    advance();
  }
}

void SplitModule::advance() {
  reports.send(copies.reports());
  controller.advance();
}

}  // namespace kvorum::node
