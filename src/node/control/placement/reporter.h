// Sends this node's PlacementReport, and passes those of all nodes to the GroupDirectory.
#pragma once

#include "node/base/cluster/module.h"
#include "node/base/cluster/report_sender.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/resources/memory_budget.h"
#include "node/control/placement/retirement.h"
#include "node/features/eviction/eviction_counter.h"
#include "node/features/eviction/memory_limit.h"
#include "node/replication/ordered/group_directory.h"

namespace kvorum::node {

class PlacementReporter {
 public:
  struct Deps {
    Runtime& runtime;
    const DiskBudget& disk;
    MemoryBudget& memory;
    ClusterModule& cluster;
    const Partitions& partitions;
    GroupDirectory& groups;
    const Retirement& retirement;
    const MemoryLimit& limit;
    EvictionCounter& evictions;
  };

  explicit PlacementReporter(const Deps& deps)
      : deps_(deps), sender_(deps.cluster, GroupDirectory::kReportInterval) {}

  void report(const std::vector<const Keyspace*>& placed);
  // Makes the next report() send, even if nothing has changed.
  void expedite() { sender_.expedite(); }
  // Whether the last report has the current sizes of these partitions.
  bool has_reported_sizes(const std::vector<PartitionId>& ids) const;
  void on_message(const Query& query, PlacementReport report);

 private:
  PlacementReport collect(const std::vector<const Keyspace*>& placed) const;

  Deps deps_;
  ReportSender<PlacementReport> sender_;
};

}  // namespace kvorum::node
