// The part of a recovery that follows its COMMIT (recovery.h).
//
// The surviving log of group 0 may end in entries that no survivor had applied when the plan was
// made. They can create keyspaces whose voters are lost, add nodes and remove survivors. So the
// coordinator first applies them all, then takes over the new groups, and last stores a member list
// that has only the survivors. That is a compare-and-set on the keyspace table, so it cannot miss a
// keyspace. The plan is stored with the takeover, so a node that restarts goes on with it.
//
// The same update cancels every running split. If those entries have switched one, its children
// are left to another recovery (needs_another_run()), whose survey shows who has them.
#pragma once

#include <optional>
#include <set>
#include <utility>

#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/control/members/observer.h"
#include "node/control/members/recovery_plan.h"
#include "node/replication/ordered/lifecycle.h"
#include "node/replication/ordered/partitions.h"
#include "node/replication/ordered/script_directory.h"
#include "store/store.h"

namespace kvorum::node {

class RecoveryCompletion {
 public:
  struct Deps {
    Runtime& runtime;
    ClusterModule& cluster;
    Partitions& partitions;
    PartitionLifecycle& lifecycle;
    ScriptDirectory& scripts;
    const ClusterObserver& observer;
  };

  explicit RecoveryCompletion(const Deps& deps) : deps_(deps) {}

  // After Membership and Bootstrap have been opened.
  Result<void> resume(const store::Store& store);
  void persist(store::Batch& batch);

  // Replaces these replicas with empty ones.
  void discard(std::set<PartitionId> ids) { discarded_ = std::move(ids); }
  // Takes over the groups of which the plan makes this node the heir.
  void begin(Formation id, RecoveryPlan plan);
  bool is_pending() const { return pending_ || !discarded_.empty(); }
  // The replicas that are still to be deleted.
  const std::set<PartitionId>& discarded() const { return discarded_; }
  void tick();

 private:
  struct Pending {
    Formation id;
    RecoveryPlan plan;
    Instant record_at;  // when this node starts to propose the member list
  };

  void open(PartitionId id) const;
  void await_record(Formation id, RecoveryPlan plan);
  void replace_discarded();
  void take_over(Partition& partition, const RecoveryPlan& plan) const;
  void take_over_new_groups(const RecoveryPlan& plan) const;
  void propose_disks(const RecoveryPlan& plan) const;
  void propose_members(const Pending& pending) const;

  Deps deps_;
  std::optional<Pending> pending_;
  std::set<PartitionId> discarded_;
  std::optional<Bytes> unsaved_;  // the record of the last COMMIT
};

}  // namespace kvorum::node
