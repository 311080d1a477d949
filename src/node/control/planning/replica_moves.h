// When the replicas of a placed ordered keyspace move, and how far the moves of all keyspaces have
// come, as functions of the keyspace table (docs/internals/placement.md).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "health/node_status.h"
#include "model/keyspaces/keyspace.h"
#include "node/control/planning/cluster_view.h"
#include "node/control/planning/replica_plan.h"

namespace kvorum::node {

// For KV.KEYSPACE ALTER with replicas=. The table must have a member list. With an unchanged
// count, it rebalances all placed keyspaces.
Result<void> set_replicas(KeyspaceTable& table, KeyspaceId id, std::size_t replicas,
                          const ClusterView& view);
// Ends the moves that are complete, and begins those that the nodes are ready for. That includes
// the replacement of members that are away.
void advance_replica_moves(KeyspaceTable& table, const ClusterView& view);
// Sets or clears a member's mark. Replicas move back only if their keyspace's home zone lacks one.
void set_away(KeyspaceTable& table, NodeId node, bool is_away);
// The keyspace's level, or that of one of its prefixes, if its counts need more than `nodes`.
std::optional<Level> level_beyond(const Keyspace& keyspace, std::size_t nodes);

// The keyspaces that are moving, or are not planned for the active members yet.
std::vector<const Keyspace*> unsettled_keyspaces(const KeyspaceTable& table);
// Whether there is such a keyspace, or a member that is not active.
bool is_changing(const KeyspaceTable& table);
// Whether every placed partition has reported exactly its wanted voters.
bool has_wanted_voters(const KeyspaceTable& table, const ClusterView& view);

struct MoveStatus {
  status::Rebalancing summary;
  bool counts_bytes = false;  // the other fields are set only for a placed keyspace
  std::uint64_t done_bytes = 0;
  std::uint64_t total_bytes = 0;
  status::MoveObstacle obstacle = {};  // of the first move that cannot continue
};
// One for each unsettled keyspace.
std::vector<MoveStatus> describe_moves(const KeyspaceTable& table, const ClusterView& view);

}  // namespace kvorum::node
