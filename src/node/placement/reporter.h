// Sends this node's PlacementReport, and passes those of all nodes to the GroupDirectory.
#pragma once

#include "node/cluster/module.h"
#include "node/cluster/report_sender.h"
#include "node/eviction/eviction_counter.h"
#include "node/eviction/memory_limit.h"
#include "node/ordered/group_directory.h"
#include "node/placement/retirement.h"
#include "node/resources/disk_budget.h"
#include "node/resources/memory_budget.h"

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
