#include "node/control/split/module.h"

#include <functional>

#include "node/control/split/change.h"

namespace kvorum::node {

SplitModule::SplitModule(const Deps& deps)
    : counts(deps.runtime, deps.cluster.metadata),
      copies({deps.runtime, deps.cluster.metadata, deps.partitions, deps.disk}),
      reports(deps.cluster, deps.partitions, counts),
      controller(deps.runtime, deps.cluster, deps.partitions, reports) {
  deps.cluster.query_router.add<SplitReport>(reports);
  deps.cluster.keyspaces.on_split(
      std::bind_front(&SplitChange::make, SplitChange::Sources{deps.cluster, counts, reports}),
      std::bind_front(&SplitReports::describe, &reports));
}

Result<void> SplitModule::open(const store::Store& store) {
  counts.on_metadata();
  return copies.open(store);
}

void SplitModule::on_metadata() {
  counts.on_metadata();
  copies.on_metadata();
  if (counts.has_plans()) {  // START may follow PLAN at once, and needs the reports
    reports.send(copies.reports());
  }
}

void SplitModule::tick() {
  copies.tick();
  if (counts.has_plans()) {
    reports.send(copies.reports());
    controller.tick();
  }
}

}  // namespace kvorum::node
