// When the replicas of a placed ordered keyspace move, as functions of the keyspace table
// (docs/internals/placement.md).
#pragma once

#include <string>
#include <vector>

#include "model/keyspace.h"
#include "node/members/cluster_view.h"
#include "node/members/recovery_plan.h"
#include "node/members/replica_plan.h"

namespace kvorum::node {

// For KV.KEYSPACE ALTER with replicas=. The table must have a member list. With an unchanged
// count, it rebalances all placed keyspaces.
Result<void> set_replicas(KeyspaceTable& table, KeyspaceId id, std::size_t replicas,
                          const ClusterView& view);
// Ends the moves that are complete, and begins those that the nodes are ready for.
void advance_replica_moves(KeyspaceTable& table, const ClusterView& view);
// For a recovery: each partition stays on the survivors that have it, and grows from there.
void recover_placement(Keyspace& keyspace, const RecoveryPlan& plan);
// Whether every partition has reported exactly its wanted voters.
bool has_wanted_voters(const Keyspace& keyspace, const ClusterView& view);

// Of all replicas that the keyspace will have, those that are in place.
struct ReplicaProgress {
  std::uint64_t done = 0;
  std::uint64_t total = 0;
  std::uint64_t done_bytes = 0;
  std::uint64_t total_bytes = 0;
  std::vector<NodeId> receivers;
  std::string obstacle;  // why a move cannot continue; empty if all can
};
ReplicaProgress replica_progress(const Keyspace& keyspace, const ReplicaPlan& plan,
                                 const ClusterView& view);

}  // namespace kvorum::node
