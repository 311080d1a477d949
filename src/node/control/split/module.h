// Builds the parts of split/.
#pragma once

#include "node/base/cluster/module.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/runtime.h"
#include "node/control/split/controller.h"
#include "node/control/split/copies.h"
#include "node/control/split/counts.h"
#include "node/control/split/reports.h"
#include "node/replication/ordered/partitions.h"
#include "store/store.h"

namespace kvorum::node {

struct SplitModule {
  struct Deps {
    Runtime& runtime;
    const DiskBudget& disk;
    Partitions& partitions;
    ClusterModule& cluster;
  };

  explicit SplitModule(const Deps& deps);
  SplitModule(const SplitModule&) = delete;  // its parts refer to one another

  Result<void> open(const store::Store& store);
  // After the keyspace table has changed.
  void on_metadata();
  void tick();

  SplitCounts counts;
  SplitCopies copies;
  SplitReports reports;
  SplitController controller;
};

}  // namespace kvorum::node
