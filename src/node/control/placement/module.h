// Builds the parts of placement/.
#pragma once

#include "node/control/members/module.h"
#include "node/control/placement/catalog_fences.h"
#include "node/control/placement/reporter.h"
#include "node/control/placement/retirement.h"
#include "node/replication/ordered/module.h"

namespace kvorum::node {

class PlacementModule {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    const DiskBudget& disk;
    MemoryBudget& memory;
    Partitions& partitions;
    ClusterModule& cluster;
    OrderedModule& ordered;
    TransferQueue& transfers;
    const ClusterPort& port;
    const MembersModule& members;
    const MemoryLimit& limit;
    EvictionCounter& evictions;
    RelayedLogs& relayed;
  };

  explicit PlacementModule(const Deps& deps);
  PlacementModule(const PlacementModule&) = delete;  // its parts refer to one another

  void tick() { is_due_ = true; }
  void on_peer_up() { reporter_.expedite(); }
  // After the partitions and the TransferQueue have been drained.
  void drain(store::Batch& batch) {
    if (is_due_) {
      advance(batch);
    }
  }

 private:
  void advance(store::Batch& batch);

  const Metadata& metadata_;
  const MembersModule& members_;
  CatalogFences fences_;
  Retirement retirement_;
  PlacementReporter reporter_;
  bool is_due_ = false;
};

}  // namespace kvorum::node
