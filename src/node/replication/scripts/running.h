// The long scripts that the leaders of other nodes are running, for -BUSY and FUNCTION STATS. A
// leader announces a script from the time that SCRIPT KILL would stop it, and announces its end.
#pragma once

#include <cstdint>
#include <set>

#include "model/cluster/peer_command.h"
#include "node/base/cluster/module.h"
#include "node/base/cluster/peer_reports.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

// About the one partition of its query.
struct RunningScriptNotice {
  static constexpr PeerOp kOp = PeerOp::kRunningScript;

  std::int64_t elapsed_ms = 0;  // 0: the script has ended
  bool is_function = false;

  static void each_field(auto& self, auto& field) {
    field.command_header(self.elapsed_ms, self.is_function);
    field.arguments();
  }
};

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
  bool on_message(const Query& query, RunningScriptNotice notice);

 private:
  static constexpr Duration kNoticeLifetime = 500ms;

  void announce_ends();

  Runtime& runtime_;
  ClusterModule& cluster_;
  const Partitions& partitions_;
  std::set<PartitionId> announced_;
  PeerReports<RunningScriptNotice, PartitionId> remote_{runtime_, cluster_.membership,
                                                        kNoticeLifetime};
};

}  // namespace kvorum::node
