// SCRIPT KILL and FUNCTION KILL. A script may be running on any node, so all are asked.
#pragma once

#include "node/cluster/membership.h"
#include "node/cluster/peer_request.h"
#include "node/cluster/version_gate.h"
#include "node/ordered/partitions.h"

namespace kvorum::node {

// Stops the long-running scripts of this node. Returns whether there was one.
bool kill_scripts(const Partitions& partitions);
// FUNCTION STATS, which as an ordinary read would wait for the end of a function. Null if none has
// run for long enough to be killed.
RequestPtr report_running_function(Sessions& sessions, const Partitions& partitions);

class ScriptKill final : public PeerRequest {
 public:
  // Shared by all requests of this type, which it outlives.
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    const Membership& membership;
    const VersionGate& version;
    Queries& queries;
    const Partitions& partitions;
  };

  explicit ScriptKill(const Deps& deps) : PeerRequest(deps.queries), deps_(deps) {}
  Result<void> start(Session& session, const Command& command) override;
  void reply(Session& session) override;

 private:
  const Deps& deps_;
  bool killed_ = false;
};

}  // namespace kvorum::node
