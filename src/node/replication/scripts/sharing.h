// Lets EVALSHA follow EVAL into any ordered partition, although each has its own script cache.
// The client's node turns EVALSHA into EVAL until it knows that the partition has the script.
#pragma once

#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/session/session.h"
#include "node/replication/ordered/script_directory.h"
#include "node/replication/scripts/cache.h"

namespace kvorum::node {

class ScriptSharing {
 public:
  ScriptSharing(ScriptCache& cache, const Partitions& partitions, const ScriptDirectory& directory)
      : cache_(cache), partitions_(partitions), directory_(directory) {}

  // `routed` is the script's request, or null inside a transaction or KV.ONCE. The script may
  // borrow its text until the next call, or until an entry is applied.
  void prepare(Session& session, const Keyspace& keyspace, Command& script, Request* routed) const;
  // Lets the Cluster port check the flags of a script that a transaction loads and then calls.
  void note_queued_text(const Session& session, ByteView text) const;
  // Whether this node has the script with this SHA-1, or the function.
  bool knows(ByteView name, bool is_function) const;
  // For any command that is routed again, to this partition.
  void prepare_redirected(const Session& session, Command& script, PartitionId target) const;

 private:
  // `trusts_target`: it is enough if this node's replica of that partition has the script.
  bool may_need_text(const Command& script, PartitionId target, bool trusts_target) const;
  // Attaches the text unless the partition has already got it from this node.
  void send_once(Session& session, Command& script, PartitionId target, bool has_keys,
                 Request* routed) const;
  bool attach_text(const Session& session, Command& script, PartitionId target) const;

  ScriptCache& cache_;
  const Partitions& partitions_;
  const ScriptDirectory& directory_;
};

}  // namespace kvorum::node
