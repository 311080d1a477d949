// Records the versions of watched keys, which EXEC carries to its place in the log.
#pragma once

#include "model/command.h"
#include "model/reply.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/session/session.h"
#include "node/replication/ordered/partition_scope.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class Watches {
 public:
  explicit Watches(const Keyspaces& keyspaces) : keyspaces_(keyspaces) {}

  // The first WATCH in a partition starts deletion tracking with an empty transaction. Returns true
  // once that is applied. `proposed` is kept by the caller between calls.
  bool prepare(const Session& session, const PartitionScope& scope, const Command& command,
               bool& proposed);
  // WATCH: once all that its connection asked before is answered, and these rows are new.
  void watch(Session& session, const PartitionScope& scope, const Command& command,
             ReplyWriter& reply);
  // Fails, and makes EXEC abort, if client memory is short.
  static Result<void> add(Session& session, std::vector<Watched> found);
  // For a WATCH that has failed. EXEC derives its partition from the key.
  static void abort_exec(Session& session, ByteView key, PartitionId partition);

 private:
  const Keyspaces& keyspaces_;
};

}  // namespace kvorum::node
