// What this node knows of group 0's rows (model/cluster/meta.h): who is in the cluster and by which
// disks, the keyspaces, and which replicas of leaderless ones stand. A copy: the rows themselves
// may lag behind what the node has known before it started.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/mutant.h"
#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/keyspace.h"
#include "raft/message.h"

namespace kvorum::node {

// What a group begins with on every node. `keyspace` is null for group 0.
raft::Config first_configuration(const std::vector<NodeId>& founders, const Keyspace* keyspace);

bool holds_for_majority(const std::vector<NodeId>& voters, const auto& holds) {
  return 2 * std::ranges::count_if(voters, holds) > std::ssize(voters);
}

// The table's keyspaces that have replicas=.
auto placed_in(auto& table) {
  std::vector<decltype(table.keyspaces.data())> placed;
  for (auto& keyspace : table.keyspaces) {
    if (keyspace.is_placed()) {
      placed.push_back(&keyspace);
    }
  }
  return placed;
}

// Whether `newer` has the switch of a split that is still running in `table`.
bool lacks_switch(const KeyspaceTable& table, const KeyspaceTable& newer);

class Metadata {
 public:
  // Before group 0 says otherwise.
  void begin(KeyspaceTable keyspaces, const std::vector<NodeId>& founders);
  // Reads the rows; what is not there stays as it is known. True: the keyspaces have changed.
  bool refresh(const kv::Machine& rows, const std::vector<NodeId>& founders);
  Index seen() const { return seen_; }  // the applied index of that
  // The keyspaces whose splits have switched in the last refresh().
  const std::vector<const Keyspace*>& switched() const { return switched_; }
  // With a table that another node has applied. If it has a switch that this node lacks, the next
  // refresh() adopts it, ahead of group 0.
  void offer(KeyspaceTable table);
  bool has_offer() const { return offered_.has_value(); }
  // The copy may come from damaged data: the next refresh() replaces it, whatever its version.
  void invalidate() {
    seen_ = Index();
    invalid_ = true;
  }

  const KeyspaceTable& keyspaces() const { return keyspaces_; }
  bool is_formed() const { return keyspaces_.version != 0; }
  // Whether the flushes of leaderless keyspaces in that table are on this node's disk.
  bool has_stored_flushes() const { return has_stored_flushes_; }
  void set_stored_flushes(bool are_stored) { has_stored_flushes_ = are_stored; }
  // Partition numbers are never used again, so one that the table has given away and that no
  // keyspace has or reserves is gone for good.
  bool is_dropped(PartitionId id) const;
  // A child of a running split is neither dropped nor open.
  bool is_reserved(PartitionId id) const { return keyspaces_.is_reserved(id); }
  bool is_leaderless(PartitionId id) const;

  // The wanted voters of group 0. For those of a data partition, ask GroupDirectory.
  const std::vector<NodeId>& voters() const { return voters_; }
  bool votes(NodeId node) const { return has_node(voters_, node); }
  // How many voters the consistency levels of an ordered keyspace can count on.
  std::size_t voters_of(const Keyspace& keyspace) const {
    return keyspace.is_placed() && !KVORUM_MUTANT(kCountAllVoters) ? keyspace.placement.min_voters()
                                                                   : voters_.size();
  }
  std::vector<const Keyspace*> placed_keyspaces() const { return placed_in(keyspaces_); }
  bool is_placed(PartitionId id) const {
    const auto* keyspace = keyspace_of(id);
    return keyspace != nullptr && keyspace->is_placed();
  }
  // The first incarnation of each node.
  const std::map<NodeId, Incarnation>& registered() const { return registered_; }
  // That is to vote for the node; 0: none is known yet.
  Incarnation disk_of(NodeId node) const;
  // Whose votes count for the node under this configuration; 0: none is known yet.
  Incarnation voting_disk(const raft::Config& config, NodeId node) const;
  bool has_changed_disk(NodeId node) const { return asked_.contains(node); }
  // Whose votes count from the beginning in a group that is made now.
  std::map<NodeId, Incarnation> later_disks() const;

  const std::map<NodeId, ReplicaRow>& replicas() const { return replicas_; }
  const Keyspace* keyspace_of(PartitionId id) const;

 private:
  void read_node(const kv::Machine& rows, NodeId node);

  Index seen_;
  bool invalid_ = false;
  bool has_stored_flushes_ = true;
  KeyspaceTable keyspaces_;
  std::optional<KeyspaceTable> offered_;
  std::vector<const Keyspace*> switched_;
  std::vector<NodeId> voters_;
  std::map<NodeId, Incarnation> registered_;
  std::map<NodeId, Incarnation> asked_;  // for the vote of a node that lost its disk
  std::map<NodeId, ReplicaRow> replicas_;
};

}  // namespace kvorum::node
