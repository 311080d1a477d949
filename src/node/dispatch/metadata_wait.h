// Holds a command whose treatment depends on metadata that this node may not have applied yet, and
// has it dispatched again after a ReadIndex round of group 0. A command is not held again once the
// applied metadata is as new as its arrival.
#pragma once

#include "commands/prefixes.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/command_gate.h"
#include "node/base/session/session.h"
#include "node/replication/ordered/partitions.h"
#include "node/replication/scripts/sharing.h"

namespace kvorum::node {

// Each function returns the request that holds the command, or null if it need not wait.
class MetadataWait {
 public:
  MetadataWait(Runtime& runtime, ClusterModule& cluster, const Partitions& partitions,
               const ScriptSharing& scripts);

  // For a command that the cluster version may rule out.
  RequestPtr for_version(const Session& session, Args args, Instant arrived);
  // For any command on the Cluster port, which has to know a script's flags
  // (node/replication/scripts/no_cluster.h). A call of an unknown script also waits for the earlier
  // commands of its connection.
  RequestPtr for_script(const Session& session, const Invocation& call, Instant arrived);
  // For KV.SESSION, whose token may name a partition that another node has just created.
  RequestPtr for_token(const Session& session, Args args, Instant arrived);

 private:
  RequestPtr until_current(const Session& session, Args args, Instant arrived);
  bool is_current(Instant arrived) const;
  // Otherwise, it arranges for the connection to be woken.
  bool has_caught_up(ConnId conn, Instant arrived);

  Runtime& runtime_;
  ClusterModule& cluster_;
  const Partitions& partitions_;
  const ScriptSharing& scripts_;
  CommandGate gate_;
};

}  // namespace kvorum::node
