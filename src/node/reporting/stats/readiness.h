// Whether the node can serve the keyspace `main` at its default consistency level, and whether
// another node may be taken down.
#pragma once

#include <map>

#include "health/node_status.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/auth/user_store.h"
#include "node/base/cluster/bootstrap.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/peer_health.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/runtime.h"
#include "node/dispatch/levels.h"
#include "node/replication/leaderless/fencing.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/replication/ordered/partitions.h"
#include "node/reporting/staleness/meter.h"

namespace kvorum::node {

class Readiness {
 public:
  struct Deps {
    Runtime& runtime;
    DiskBudget& disk;
    Membership& membership;
    const Metadata& metadata;
    UserStore& users;
    Partitions& partitions;
    const Fencing& fencing;
    const Leaderless& leaderless;
    const Levels& levels;
    const StalenessMeter& staleness;
    const GroupDirectory& groups;
    const PeerHealth& peers;
    const Bootstrap& bootstrap;
  };

  explicit Readiness(const Deps& deps) : deps_(deps) {}

  // Requests wait while the children of a split load and elect their leaders. Every node does that
  // at the same time, so for one request timeout it is no reason to use another node.
  void on_switch(const Keyspace& keyspace);
  status::Condition state(bool write) const;
  // Why this node cannot stand in for another one. Empty if it can.
  std::optional<status::Condition> redundancy() const;
  // The reply of KV.READY.
  status::Readiness collect() const;

 private:
  bool is_new_child(PartitionId id) const;
  bool is_refilling() const;
  bool lacks_missed_writes() const;
  bool lacks_first_link() const;
  bool lacks_leader(const Keyspace& keyspace) const;
  bool lacks_host(PartitionId id, bool needs_leader) const;
  bool has_lost(NodeId peer) const;
  bool answers_others(NodeId peer) const;
  bool may_be_running(NodeId voter) const;
  status::Condition leaderless_state(const Keyspace& keyspace, bool write) const;

  Deps deps_;
  std::map<KeyspaceId, Instant> switched_at_;
  mutable bool has_linked_ = false;  // from then on, a voter that restarts awaits the link
};

}  // namespace kvorum::node
