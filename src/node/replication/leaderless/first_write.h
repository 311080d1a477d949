// Records in group 0 whether the keyspace `fast` is in use, so that backups and can-stop can ignore
// it while it is not.
//
// Invariant: while the table says that it is unused, no node has accepted a write to it. From
// kKeyspaceUseSince on, a node holds each write until the table says that it is used. Older
// versions accept writes without that, so it is unused only once every member has reported that it
// has no keys and has admitted no write.
#pragma once

#include <optional>

#include "commands/prefixes.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/command_gate.h"
#include "node/base/session/session.h"
#include "node/base/version.h"
#include "node/replication/leaderless/leaderless.h"

namespace kvorum::node {

inline constexpr FeatureVersion kKeyspaceUseSince(22);

class FirstWrite {
 public:
  FirstWrite(Runtime& runtime, ClusterModule& cluster, MetadataGroup& meta,
             const Leaderless& replica);

  // Returns the request that holds the command, or null if it need not wait.
  RequestPtr hold(const Session& session, const Invocation& call);
  // Proposes what this node has to add to the record.
  void tick();
  void on_metadata() { gate_.wake_if_open(); }

 private:
  // The keyspace `fast` if writes to it have to wait for the mark, and otherwise null.
  const Keyspace* awaiting_mark() const;
  bool has_records(const Keyspace& keyspace) const;
  // Whether this node would still hold writes after a crash.
  bool has_stored_version();
  void propose(const Keyspace& keyspace, const KeyspaceUse& use);

  Runtime& runtime_;
  ClusterModule& cluster_;
  MetadataGroup& meta_;
  const Leaderless& replica_;
  CommandGate gate_;
  bool has_seen_write_ = false;
  std::optional<Index> version_applied_at_;
};

}  // namespace kvorum::node
