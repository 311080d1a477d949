// The long scripts that the leaders of other nodes are running, for -BUSY and FUNCTION STATS. A
// leader announces a script from the time that SCRIPT KILL would stop it, and announces its end.
#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "node/cluster/module.h"
#include "node/ordered/partitions.h"
#include "node/runtime.h"

namespace kvorum::node {

class RunningScripts {
 public:
  RunningScripts(Runtime& runtime, ClusterModule& cluster, const Partitions& partitions)
      : runtime_(runtime), cluster_(cluster), partitions_(partitions) {}

  // Another node that has run a function, or else a script, in the keyspace for so long; or 0.
  NodeId find(KeyspaceId keyspace, bool is_function, std::int64_t at_least_ms) const;

  // Announces this node's scripts again, so that a lost message needs no handling.
  void tick();
  // Before replies are sent: a client that has its script's reply must not get -BUSY.
  void drain() {
    if (!announced_.empty()) {
      announce_ends();
    }
  }
  // Handles a PeerOp::kRunningScript, whose `number` is the script's time in ms, or 0 at its end.
  // `number2` is 1 for a function.
  bool on_query(const Query& query);

 private:
  struct Remote {
    NodeId node;
    bool is_function = false;
    std::int64_t time_ms = 0;
    Instant heard_at;
  };

  void announce_ends();
  void announce(PartitionId id, Duration time, bool is_function);
  bool is_outdated(const Remote& script) const;

  Runtime& runtime_;
  ClusterModule& cluster_;
  const Partitions& partitions_;
  std::set<PartitionId> announced_;
  std::map<PartitionId, Remote> remote_;
};

}  // namespace kvorum::node
