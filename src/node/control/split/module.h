// Builds the parts of split/.
#pragma once

#include "node/base/cluster/module.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/runtime.h"
#include "node/control/split/child_opener.h"
#include "node/control/split/controller.h"
#include "node/control/split/copies.h"
#include "node/control/split/counts.h"
#include "node/control/split/hold.h"
#include "node/control/split/reports.h"
#include "node/control/split/sealer.h"
#include "node/replication/ordered/module.h"
#include "node/replication/ordered/partitions.h"
#include "store/store.h"

namespace kvorum::node {

struct SplitModule {
  struct Deps {
    Runtime& runtime;
    const DiskBudget& disk;
    MemoryBudget& memory;
    Partitions& partitions;
    ClusterModule& cluster;
    OrderedModule& ordered;
    SplitHold::Deps hold;
  };

  explicit SplitModule(const Deps& deps);
  SplitModule(const SplitModule&) = delete;  // its parts refer to one another

  Result<void> open(const store::Store& store);
  // After the keyspace table has changed.
  void on_metadata();
  // After that, and before any partition is opened or closed.
  void open_children(Output& out);
  void tick();
  // After the partitions, and before the batch is submitted.
  void drain(store::Batch& batch, Output& out) {
    copies.drain(batch, out);
    opener.drain();
    if (is_holding_) [[unlikely]] {
      sealer.drain();
      advance();
    }
  }

  SplitCounts counts;
  SplitCopies copies;
  SplitHold hold;
  SplitReports reports;
  SplitController controller;
  Sealer sealer;
  ChildOpener opener;

 private:
  void advance();

  const Metadata& metadata_;
  const Partitions& partitions_;
  bool is_holding_ = false;  // clients wait, so no step may wait for a timer
};

}  // namespace kvorum::node
