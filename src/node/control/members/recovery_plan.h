// What each survivor has after a majority is lost, and which of them each group continues from.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "model/keyspaces/keyspace.h"
#include "node/replication/ordered/integrity/replica_health.h"

namespace kvorum::node {

struct Survey {
  struct Group {
    Term term;
    Term last_term;
    Index last_index;
    Index commit;
    bool votes = false;  // this node, with this disk
    bool has_leader = false;
    std::vector<NodeId> voters;
    std::uint64_t placement = 0;  // only with a placed keyspace
    bool is_partial = false;      // it is still being copied to this node
    ReplicaHealth health = ReplicaHealth::kSound;
    Index first_index = {};  // only if it is not sound

    friend bool operator==(const Group&, const Group&) = default;
  };

  NodeId node;
  std::vector<NodeId> links;  // that are up
  KeyspaceTable table;        // with the newest member list that the node knows
  std::map<PartitionId, Group> groups;
  Term absent_term = {};  // the highest that it knows of groups without a replica here

  bool knows_placement() const;

  Bytes encode() const;
  static std::optional<Survey> decode(ByteView bytes);
  friend bool operator==(const Survey&, const Survey&) = default;
};

struct RecoveryPlan {
  Term term;  // above those of all survivors
  std::vector<NodeId> survivors;
  std::vector<NodeId> lost;
  // The node with the best log, for each group in which the survivors are no majority.
  std::map<PartitionId, NodeId> heirs;
  // The survivor with the newest member list, which completes the recovery; 0: the plan is from an
  // older program.
  NodeId coordinator = {};
  // No survivor has a group with this or a higher number yet, nor reserves it for a split.
  PartitionId first_unopened = {};
  // The rest is set only with a placed keyspace.
  // The next placement's number, above any that the lost nodes may have used.
  std::uint64_t placement = 0;
  // The survivors that have entries of each partition or keep their votes, or else its heir.
  std::map<PartitionId, std::vector<NodeId>> holders = {};
  // No survivor has entries of these.
  std::vector<PartitionId> emptied = {};

  // `surveys` is not empty.
  static RecoveryPlan of(const std::vector<Survey>& surveys);
  Bytes encode() const;
  static std::optional<RecoveryPlan> decode(ByteView bytes);
  friend bool operator==(const RecoveryPlan&, const RecoveryPlan&) = default;
};

// The survivor with the best log of the group, and among equal logs the healthiest data. Null if
// none qualifies.
const Survey* best_log(const std::vector<Survey>& surveys, PartitionId id, bool must_vote = false);

// The newest keyspaces and the newest member list.
KeyspaceTable newest_table(const std::vector<Survey>& surveys);

// Whether an heir has taken over a placed partition in a recovery that group 0 has not recorded.
bool has_interrupted_recovery(const std::vector<Survey>& surveys);

// Whether a split has switched from a survivor's log since the surveys `planned`, and left children
// without a majority. Only another recovery can take those over.
bool needs_another_run(const std::vector<Survey>& planned, const std::vector<Survey>& now);

// Each placed partition stays on the survivors that have it, and grows from there.
void recover_placement(Keyspace& keyspace, const RecoveryPlan& plan);

}  // namespace kvorum::node
