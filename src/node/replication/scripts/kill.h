// SCRIPT KILL and FUNCTION KILL. A script may be running on any node, so all are asked. They
// stop only the scripts in the user's databases.
#pragma once

#include <span>

#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/peer_request.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/partitions.h"
#include "node/replication/scripts/running.h"

namespace kvorum::node {

// Stops the long-running scripts of this node in the partitions `only`, or in all if it is empty.
// Returns whether there was one.
bool kill_scripts(const Partitions& partitions, std::span<const PartitionId> only);
// Replies to FUNCTION STATS from this node's state, without waiting for a partition.
void reply_function_stats(const Partitions& partitions, ReplyWriter& reply);

class ScriptKill final : public PeerRequest {
 public:
  // Shared by all requests of this type, which it outlives.
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    const Membership& membership;
    Queries& queries;
    const Partitions& partitions;
    const RunningScripts& running;
    const Metadata& metadata;
  };

  explicit ScriptKill(const Deps& deps) : PeerRequest(deps.queries), deps_(deps) {}
  Result<void> start(Session& session, const Command& command) override;
  void reply(Session& session) override;

 private:
  const Deps& deps_;
  bool killed_ = false;
};

// FUNCTION STATS, which as an ordinary read would wait for the end of a function. Null if none has
// run for long enough to be killed, at this node or in the keyspace.
RequestPtr report_running_function(const ScriptKill::Deps& deps, KeyspaceId keyspace);

}  // namespace kvorum::node
