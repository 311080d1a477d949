// Connects the staleness meter to the ordered and the leaderless replicas of this node.
#pragma once

#include <optional>

#include "node/base/cluster/module.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/runtime.h"
#include "node/replication/leaderless/fencing.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/replication/ordered/partitions.h"
#include "node/reporting/staleness/meter.h"
#include "node/reporting/staleness/write_positions.h"

namespace kvorum::node {

class StalenessModule final : private WritePositions {
 public:
  struct Deps {
    Runtime& runtime;
    const Partitions& partitions;
    ClusterModule& cluster;
    const GroupDirectory& groups;
    Leaderless& leaderless;
    const Fencing& fencing;
    const DiskBudget& disk;
  };

  explicit StalenessModule(const Deps& deps)
      : deps_(deps), meter_(deps.runtime, deps.cluster, deps.groups, *this) {
    deps.cluster.query_router.add<StalenessProbe>(meter_);
  }
  StalenessModule(const StalenessModule&) = delete;  // the meter refers to it

  StalenessMeter& meter() { return meter_; }
  // After the replicas have applied the writes of this iteration.
  void drain();

 private:
  Incarnation replica() const override { return deps_.leaderless.replica(); }
  std::optional<WriteMark> newest(PartitionId id) const override;
  bool is_visible(const WriteMark& mark, ReplicaId source) const override;
  bool is_unready(PartitionId id) const override;

  Deps deps_;
  StalenessMeter meter_;
};

}  // namespace kvorum::node
